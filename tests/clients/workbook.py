"""Prints the cells of a workbook as openpyxl reads them: the type, and the value."""

import sys

import openpyxl

for row in openpyxl.load_workbook(sys.argv[1]).active.iter_rows():
    print("|".join(f"{cell.data_type}:{cell.value}" for cell in row))

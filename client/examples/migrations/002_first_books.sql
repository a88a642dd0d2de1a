INSERT INTO books (id, title, pages) VALUES (1, 'Transactions', 312), (2, 'Clocks', NULL);

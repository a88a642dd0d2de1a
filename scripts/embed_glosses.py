#!/usr/bin/env python3
"""Writes the vectors for `meridian bench vectors`: embeddings of WordNet's glosses.

    scripts/embed_glosses.py glosses.fvecs

It needs Debian's `wordnet-base` (WordNet 3.0, Princeton University), and the Python packages
`huggingface_hub`, `numpy`, `onnxruntime` and `tokenizers<1`. It downloads the model once.
The glosses are drawn evenly, and keep their order, so neighbours in the file share a topic.
"""

import argparse
import struct
from pathlib import Path

import numpy
import onnxruntime
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer

MODEL = "Xenova/all-MiniLM-L6-v2"
BATCH = 32
TOKENS_MAX = 128


def glosses(folder: Path, count: int) -> list[str]:
    """Returns `count` distinct glosses, at equal distances in the files."""
    found: dict[str, None] = {}
    for kind in ("noun", "verb", "adj", "adv"):
        for line in (folder / f"data.{kind}").read_text(encoding="latin-1").splitlines():
            if not line.startswith(" "):
                found[line.partition("|")[2].strip()] = None
    texts = list(found)
    if count > len(texts):
        raise SystemExit(f"WordNet has only {len(texts)} glosses")
    return [texts[index * len(texts) // count] for index in range(count)]


def embed(texts: list[str]) -> list[bytes]:
    """Returns each text's unit vector as little-endian floats."""
    tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
    tokenizer.enable_padding()
    tokenizer.enable_truncation(TOKENS_MAX)
    model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model.onnx"))
    vectors = [b""] * len(texts)
    # Texts of equal length need no padding.
    order = sorted(range(len(texts)), key=lambda index: len(texts[index]))
    for start in range(0, len(order), BATCH):
        part = order[start : start + BATCH]
        tokens = tokenizer.encode_batch([texts[index] for index in part])
        ids = numpy.array([each.ids for each in tokens], dtype=numpy.int64)
        mask = numpy.array([each.attention_mask for each in tokens], dtype=numpy.int64)
        inputs = {"input_ids": ids, "attention_mask": mask, "token_type_ids": 0 * ids}
        sums = (model.run(None, inputs)[0] * mask[:, :, None]).sum(axis=1)
        for index, vector in zip(part, sums, strict=True):
            vectors[index] = (vector / numpy.linalg.norm(vector)).astype("<f4").tobytes()
    return vectors


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", type=Path)
    parser.add_argument("--count", type=int, default=20_500)
    parser.add_argument("--wordnet", type=Path, default=Path("/usr/share/wordnet"))
    arguments = parser.parse_args()
    vectors = embed(glosses(arguments.wordnet, arguments.count))
    arguments.output.write_bytes(b"".join(struct.pack("<i", len(v) // 4) + v for v in vectors))


if __name__ == "__main__":
    main()

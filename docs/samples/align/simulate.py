"""Writes a random genome, paired reads of two samples in two lanes each, and their sheet into the working folder."""

import random
from pathlib import Path

GENOME_BASES = 20_000
FRAGMENT_BASES = 300
READ_BASES = 100
PAIRS_PER_LANE = 50
COMPLEMENT = str.maketrans("ACGT", "TGCA")


def write_reads(path: Path, fragments: list[str]) -> None:
    reads = (f"@r{number}\n{text[:READ_BASES]}\n+\n{'I' * READ_BASES}\n" for number, text in enumerate(fragments))
    path.write_text("".join(reads))


def main() -> None:
    random.seed(1)
    genome = "".join(random.choices("ACGT", k=GENOME_BASES))
    Path("genome.fa").write_text(f">chr1\n{genome}\n")
    Path("reads").mkdir(exist_ok=True)
    sheet = "sample,lane,r1,r2\n"
    for sample in ("oak", "ash"):
        for lane in ("L1", "L2"):
            starts = random.sample(range(GENOME_BASES - FRAGMENT_BASES), PAIRS_PER_LANE)
            fragments = [genome[start : start + FRAGMENT_BASES] for start in starts]
            first, second = (Path(f"reads/{sample}_{lane}_R{mate}.fastq") for mate in (1, 2))
            write_reads(first, fragments)
            write_reads(second, [text.translate(COMPLEMENT)[::-1] for text in fragments])
            sheet += f"{sample},{lane},{first},{second}\n"
    Path("lanes.csv").write_text(sheet)


if __name__ == "__main__":
    main()

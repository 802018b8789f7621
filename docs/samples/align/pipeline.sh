#!/bin/sh
# Indexes genome.fa once, aligns each lane of lanes.csv, and merges the lanes of each sample into the folder bams.
# Options, such as --image, go to every step.
set -e

marea run index --once --save index --prune-saved "$@" -- bwa index -p '{out}/genome' genome.fa

marea run lanes --rows lanes.csv --input index --pipefail "$@" --shell '
    bwa mem -R "@RG\tID:{sample}.{lane}\tSM:{sample}" index/genome {r1} {r2} |
    samtools sort -o {out}/{sample}.{lane}.bam'

marea run samples --from lanes --group-by sample --save bams --prune-saved "$@" --shell '
    samtools merge {out}/{sample}.bam {}/*.bam && samtools index {out}/{sample}.bam'

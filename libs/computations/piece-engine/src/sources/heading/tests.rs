use super::find_heading;

#[test]
fn a_heading_has_its_comments_and_no_row() {
    for (heading, rows) in [
        ("id,name\n", "# 1,a\n"),
        ("#color,name\n", "#ff0000,red\n"),
        ("\u{feff}# station 4\r\n\r\nPOS,depth\r\n", "1,9\r\n"),
        ("# measured, by hand\nPOS,depth\n", "1,9\n"),
        ("#source\ncountry,2020\n", "Peru,3\n"),
        (
            "##fileformat=VCFv4.2\n##contig=<ID=c1,length=9>\n#CHROM\tPOS\n",
            "c1\t1\n",
        ),
        ("##gff-version 3\n", "c1\t.\tgene\t1\t9\n"),
        ("@HD\tVN:1.6\n@SQ\tSN:c\tLN:8\n", "read\t0\tc\n"),
        ("# from numpy\n# x,y\n", "a,b\n"),
        ("# x, y\n", "a,1\n"),
        ("#!genome-build GRCh38\n", "1\thavana\tgene\t1\t9\n"),
        ("# made by hand\n", "c1\t1\t9\nc1\t20\t29\n"),
        ("# x y\n", "1 2\n"),
    ] {
        let text = format!("{heading}{rows}");
        assert_eq!(
            find_heading(text.as_bytes()).map(|found| &text[..found.end]),
            Some(heading)
        );
    }
}

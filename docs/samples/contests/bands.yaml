# Which band is the best? Everybody can vote, as often as they like: POST /votes
name: bands
title: Best band
kind: votes
fields:
  name:  {type: string, title: Band, max_length: 80, ignore_case: true}   # `Sol` and `sol` are one row
  album: {type: string, max_length: 120, ignore_case: true}
  year:  {type: integer, min: 1900, max: 2100}
  rank:  {type: integer, title: Stars, min: 1, max: 5}   # people see `Stars`, programs use `rank`
tallies:
  bands:       {title: Votes per band, by: [name]}
  albums:      {title: Best albums, by: [name, album]}
  rank_sum:    {title: Stars per band, by: [name], sum: rank}        # divided by the count in the tally `bands`: average stars
  rank_counts: {title: Stars given, by: [name, rank]}
board: bands
hidden: [voter]

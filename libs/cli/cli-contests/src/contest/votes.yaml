# Contest that takes votes. Check it with: marea contest check NAME.yaml
name: NAME                       # the name of the file, without .yaml
title: NAME
kind: votes
# Fields of a ballot: at most 16, all required unless they have `optional: true`. If a field or a tally has a `title`,
# the web page shows it instead of the name.
fields:
  song:   {type: string, max_length: 120, ignore_case: true}    # `La Ola` and `la  ola` are one row
  genre:  {type: string, values: [rock, pop, marimba]}
  stars:  {type: integer, title: Rating, min: 1, max: 5}
  # Several choices in one ballot, one of which was renamed and keeps its votes:
  # days: {type: string, values: [Mon, Tue, Wed], max_choices: 2, renamed: {Monday: Mon}}
  # price: {type: decimal, decimals: 2, min: 0, max: 100}
# Rankings: the number of ballots, or the `sum`, `average` or `best` value of a field, for each combination of field
# values. With `order: ascending`, the lowest value wins. A tally has at most `max_keys` rows (default 1000000); ballots
# for further rows are added up together. To prevent made-up values, list the allowed ones in `values`.
tallies:
  songs:  {by: [song]}
  stars:  {title: Stars per song, by: [song], sum: stars}
  rock:   {title: Rock songs, by: [song], where: {genre: rock}}
board: songs                     # the tally that standings show by default
hidden: [voter]                  # not shown in the public log
# `Ana` and `ana` are one voter; this cannot change after the first ballot. To count at most three ballots per voter and
# day, add `max_ballots: 3, every: 24h`; every ballot then needs a `voter`.
voters: {ignore_case: true}
# A public page for phones. `device` stops casual repeats; only `code` stops a script.
# audience: {voters: device, standings: after_close}
# open: {from: 2026-11-01T00:00:00Z, to: 2026-12-01T00:00:00Z}
# retention: 365d                # how long the log keeps a ballot
# access: {tokens: true}         # requires a token with the scope `ballots`
# access: {per_address: 600}     # ballots without a token, per client address and minute

# Contest that takes scores. Check it with: marea contest check NAME.yaml
name: NAME                       # the name of the file, without .yaml
title: NAME
kind: scores
# Fields of a ballot: at most 16, all required unless they have `optional: true`. If a field or a tally has a `title`,
# the web page shows it instead of the name.
fields:
  student: {type: string, max_length: 80, ignore_case: true}    # `Ana Paz` and `ana  paz` are one row
  team:    {type: string, values: [red, blue]}
  points:  {type: integer, min: 0, max: 100}
  # seconds: {type: decimal, decimals: 2, min: 0, max: 600}
  # Drawn at random if a score lacks it. Sending the score again gives the same result.
  outcome: {type: string, values: [winner, loser], draw: true}
# Rankings: the number of ballots, or the `sum`, `average` or `best` value of a field, for each combination of field
# values.
tallies:
  points:  {title: Points per team, by: [team], sum: points}
  wins:    {title: Matches won, by: [team], where: {outcome: winner}}
  # fastest: {by: [team], best: seconds, order: ascending}    # the lowest value wins
  # table: {by: [team], where: {outcome: winner}, then: [points]}    # points break ties
board: points                    # the tally that standings show by default
# Winners and losers get routing keys and queues of their own.
routes:
  by: [outcome]
  queues:
  - {queue: winners, where: {outcome: winner}}
  - {queue: losers, where: {outcome: loser}}
hidden: [student, voter]         # not shown in the public log
voters: {ignore_case: true}      # `Ana` and `ana` are one judge; cannot change after the first ballot
# A public page for phones. `device` stops casual repeats; only `code` stops a script. Hidden standings need a contest
# without `routes`.
# audience: {voters: code, standings: live}
# open: {from: 2026-11-01T00:00:00Z, to: 2026-12-01T00:00:00Z}
# access: {tokens: true}         # requires a token with the scope `ballots`

# Has ties to break, rows without a value in each column, times, and a ranking that `max_keys` cuts.
name: race
title: Race
kind: scores
fields:
  swimmer: {type: integer, min: 1, max: 15}
  lane: {type: integer, min: 1, max: 16}
  seconds: {type: decimal, decimals: 2, min: 20, max: 30, optional: true}
  time: {type: duration, optional: true}
tallies:
  fastest: {by: [swimmer], best: seconds, order: ascending, where: {lane: 1}, then: [second_lane, starts]}
  second_lane: {by: [swimmer], average: seconds, order: ascending, where: {lane: 2}}
  starts: {by: [swimmer]}
  times: {by: [swimmer], best: time, max_keys: 5}

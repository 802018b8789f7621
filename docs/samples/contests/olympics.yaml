# Which faculty wins the most medals? Judges send the outcome of each match: POST /scores
name: olympics
title: Faculty olympics
kind: scores
fields:
  student:    {type: string, max_length: 80, title: Name}   # clients may also call a field by its title
  age:        {type: integer, min: 16, max: 99}
  # `renamed` gives a value further names. Letter case and missing accents do not matter.
  faculty:
    type: string
    values: [engineering, agronomy]
    renamed: {Ingeniería: engineering, Agronomía: agronomy}
  discipline:
    type: string
    values: [swimming, athletics, boxing]
    renamed: {"1": swimming, "2": athletics, "3": boxing}
  outcome:    {type: string, values: [winner, loser], draw: true}   # drawn at random if missing
tallies:
  medals:       {title: Medals by discipline, by: [faculty, discipline], where: {outcome: winner}}
  faculties:    {title: Matches won, by: [faculty], where: {outcome: winner}}
  losers:       {title: Matches lost, by: [faculty], where: {outcome: loser}}
  participants: {title: Matches played, by: [faculty]}
board: faculties
# Winners and losers have separate routing keys and queues: scores.olympics.<discipline>.<outcome>
routes:
  by: [discipline, outcome]
  queues:
  - {queue: winners, where: {outcome: winner}}
  - {queue: losers, where: {outcome: loser}}
hidden: [student, voter]

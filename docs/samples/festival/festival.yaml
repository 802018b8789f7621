# Judges and the audience put five bands in order. Create it with: marea contest apply festival.yaml
name: festival
title: Festival of the bands
kind: votes
time_zone: America/Guatemala
fields:
  role:  {type: string, title: Who votes, values: [audience, jury]}
  bands: {type: string, title: Band, values: [Luna Roja, Sol Negro, Marea Alta, Los Volcanes, Quetzal], ranked: true}
tallies:
  # The jury and the audience each share out 50 points. The audience breaks a tie.
  result:
    title: Result
    combine:
      jury:     {by: share, weight: 50}
      audience: {by: share, weight: 50}
    then: [audience]
  jury:     {title: Points of the jury, by: [bands], where: {role: jury}, points: [12, 10, 8, 7, 6]}
  audience: {title: First choices of the audience, by: [bands], where: {role: audience}, points: [1]}
  favorite: {title: Favorite of the audience, by: [bands], where: {role: audience}, runoff: true}
  today:    {title: Band of the day, by: [bands], points: [3, 2, 1], period: day, ties: first}

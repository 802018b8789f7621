use super::*;

#[test]
fn a_title_says_enough_and_other_tallies_are_explained_in_words() {
    let file = "name: a\ntitle: A\nkind: scores
fields: {team_name: {type: string}, lap: {type: integer, title: Lap time, min: 0, max: 99}, end: {type: string}}
tallies:
  starts: {by: [team_name]}
  wins: {title: Matches won, by: [team_name], where: {end: won}}
  lost_races: {by: [team_name], where: {end: lost}}
  fastest: {by: [team_name], best: lap, order: ascending}";
    let contest = Definition::parse(file).unwrap();
    let describe = |tally: &Tally| format!("{}: {}", tally.caption(), contest.explain_tally(tally));
    let expected = [
        "Starts: ",
        "Matches won: ",
        "Lost races: Scores per team name, if the end is lost",
        "Fastest: Best lap time per team name · Lowest wins",
    ];
    assert_eq!(
        contest.tallies.iter().map(describe).collect::<Vec<_>>(),
        expected
    );
}

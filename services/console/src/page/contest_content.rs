//! Content and layout of a contest's standings.

use contests::{
    Definition, Standings, definition::Tally, gate::ContestState, standings::StandingsHistory,
};

use super::{Period, standings::TitledTally};

/// Layout of a contest's standings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ContestLayout {
    /// The page with all tallies.
    #[default]
    Page,
    /// The same, with standings that wait for their reveal.
    Private,
    /// Large, for a hall.
    Screen,
    /// Read-only and without navigation, for frames of other sites.
    Embedded,
}

impl ContestLayout {
    /// Returns the layout of a query's `view`. Unknown ones are the page.
    pub fn parse(view: Option<&str>) -> Self {
        match view {
            Some("private") => Self::Private,
            Some("screen") => Self::Screen,
            Some("embed") => Self::Embedded,
            _ => Self::Page,
        }
    }

    /// Returns true for the layouts without navigation.
    pub(super) fn is_bare(self) -> bool {
        matches!(self, Self::Screen | Self::Embedded)
    }

    /// Returns the query that selects the layout for the script's requests.
    pub(super) fn query(self) -> &'static str {
        match self {
            Self::Page => "",
            Self::Private => "view=private&",
            Self::Screen => "view=screen&",
            Self::Embedded => "view=embed&",
        }
    }
}

/// Content of a contest's page.
#[derive(Debug, Clone)]
pub struct ContestPage {
    /// Definition, which contains the titles.
    pub definition: Definition,
    /// Standings.
    pub standings: Standings,
    /// History of the standings, if the server has one.
    pub history: Option<StandingsHistory>,
    /// Ballots of all contests that wait in the queues, if that is known and the page shows it.
    pub waiting: Option<u64>,
    /// Layout.
    pub layout: ContestLayout,
    /// Period of the charts over time; `None` for the whole contest.
    pub period: Option<Period>,
}

impl ContestPage {
    /// Returns true if the page has a place for [`ContestPage::waiting`].
    pub fn shows_waiting(&self) -> bool {
        !self.layout.is_bare() && !self.standings.settled
    }

    /// Returns true if the reader gets no standings, or if the public may see the page and must not see them now.
    /// Before a reveal, that includes the ordinary page, because the organizer's laptop may feed the projector.
    pub(super) fn hides_standings(&self) -> bool {
        let may_be_public = self.layout.is_bare()
            || (self.layout == ContestLayout::Page && self.definition.may_await_reveal());
        (may_be_public && self.standings.hidden) || self.standings.is_concealed()
    }

    /// Says why the page has no ranking, although the standings are not hidden.
    pub(super) fn describe_emptiness(&self) -> &'static str {
        if self.standings.totals.counted == 0 {
            "No ballots counted yet."
        } else {
            "No row to show."
        }
    }

    fn find_tally<'a>(&'a self, rules: &'a Tally) -> Option<TitledTally<'a>> {
        if self.hides_standings() {
            return None;
        }

        let ranking = self.standings.tallies.get(&rules.name)?;
        let has_rows = ranking.rows.iter().any(|row| !row.is_only_listed);
        let has_counted = self.standings.totals.counted > 0;
        // An empty period leads to the earlier ones.
        let has_remarks = ranking.period.is_some() || !ranking.list_warnings().is_empty();
        let has_ballots = (has_rows && self.standings.has_ballots_for(&rules.name))
            || (has_counted && has_remarks)
            || ranking.missing_part.is_some();

        has_ballots.then_some(TitledTally {
            definition: &self.definition,
            rules,
            ranking,
        })
    }

    /// Returns the tally to show first; `None` before the first ballot, and while the standings are hidden.
    pub(super) fn board(&self) -> Option<TitledTally<'_>> {
        self.find_tally(&self.definition.tallies[self.definition.board])
    }

    /// Returns the tallies that have ballots and a chart of their own, beginning with the board.
    pub(super) fn tallies(&self) -> impl Iterator<Item = TitledTally<'_>> {
        self.definition
            .list_charted_tallies()
            .into_iter()
            .filter_map(|rules| self.find_tally(rules))
    }
}

/// Says when hidden standings appear.
pub(super) fn describe_hiding(page: &ContestPage) -> &'static str {
    let revealed_from = page.standings.reveal.and_then(|reveal| reveal.shown_from);
    if !page
        .definition
        .hides_standings(page.standings.state, revealed_from)
    {
        "The standings are hidden as long as those of a contest that they combine."
    } else if page.definition.has_reveal() {
        "The standings appear when they are revealed."
    } else if page.definition.hides_standings(ContestState::Closed, None) {
        "The standings are not public."
    } else {
        "The standings appear when the contest closes."
    }
}

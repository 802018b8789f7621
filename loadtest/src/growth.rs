//! Measures whether `marea up` slows down as its data grows: with a tenth of the ballots or tasks, and with all.

mod ballots;
mod data;
mod ended;
mod figure;
mod server;
mod tasks;

use std::time::{Duration, Instant};

use anyhow::Result;

use self::{
    ballots::CastBallots,
    data::GrowingData,
    figure::{Figure, describe_figures},
    server::{Server, time_reads},
    tasks::SubmittedTasks,
};
use crate::report::{NO_GOAL, Row, percentile};

/// Number of equal parts in which the data is added.
const PARTS: usize = 10;
/// Time after the last item until only regular work is left.
const QUIET_AFTER: Duration = Duration::from_secs(5);

/// Measures a server each with this many closed contests, ballots and tasks. 0 skips a measurement.
pub async fn measure(ended: usize, ballots: usize, tasks: usize) -> Result<Vec<Row>> {
    let mut rows = vec![];
    if ended > 0 {
        rows.extend(ended::measure(ended).await?);
    }
    if ballots > 0 {
        rows.extend(compare_sizes(CastBallots::generate(), ballots).await?);
    }
    if tasks > 0 {
        rows.extend(compare_sizes(SubmittedTasks::default(), tasks).await?);
    }
    Ok(rows)
}

/// Adds `total` items, rounded up, and compares the server with a tenth of them and with all.
async fn compare_sizes<D: GrowingData>(data: D, total: usize) -> Result<Vec<Row>> {
    let part = total.div_ceil(PARTS).next_multiple_of(D::STEP);
    let mut growth = Growth {
        data,
        server: Server::start().await?,
        part,
    };
    let rates = growth.add_part(1).await?;
    let small = growth.measure_server(rates).await?;
    for number in 2..PARTS {
        growth.add_part(number).await?;
    }
    let rates = growth.add_part(PARTS).await?;
    let large = growth.measure_server(rates).await?;
    Ok(small
        .iter()
        .zip(&large)
        .map(|(small, large)| result_row::<D>(part, small, large))
        .collect())
}

fn result_row<D: GrowingData>(part: usize, small: &Figure, large: &Figure) -> Row {
    Row {
        what: format!(
            "`marea up` with {} {}: {}",
            PARTS * part,
            D::ITEMS,
            large.what
        ),
        ours: large.text(),
        bare: format!("with {part}: {}", small.text()),
        ratio: format!("{:.2}", large.value / small.value),
        goal: NO_GOAL,
        met: true,
    }
}

/// A server and its growing data.
struct Growth<D> {
    data: D,
    server: Server,
    /// Number of items per part.
    part: usize,
}

impl<D: GrowingData> Growth<D> {
    /// Adds a part, and returns the rates of its last items.
    async fn add_part(&mut self, number: usize) -> Result<Vec<Figure>> {
        let measured = (self.part / 5)
            .max(D::MIN_MEASURED)
            .next_multiple_of(D::STEP)
            .min(self.part);
        self.add_items(self.part - measured).await?;
        let rates = self.add_items(measured).await?;
        eprintln!(
            "growth: {} {}: {}",
            number * self.part,
            D::ITEMS,
            describe_figures(&rates)
        );
        Ok(rates)
    }

    /// Adds items, waits until the server has processed them, and returns the rates.
    async fn add_items(&mut self, count: usize) -> Result<Vec<Figure>> {
        let before = self.server.up.seconds();
        let began = Instant::now();

        let mut left = count;
        let mut accepting = Duration::ZERO;
        while left > 0 {
            let sending = Instant::now();
            let next = left.min(D::MAX_WAITING);
            self.data.add(&self.server.up.url, next).await?;
            accepting += sending.elapsed();
            self.data.wait_until_processed(&self.server.up.url).await?;
            left -= next;
        }
        let elapsed = began.elapsed();
        let spent = self.server.up.seconds() - before;

        let rate = |time: Duration| count as f64 / time.as_secs_f64();
        Ok(vec![
            Figure::new("accepted", rate(accepting), "/s"),
            Figure::new(D::PROCESSED, rate(elapsed), "/s"),
            Figure::new(
                format!("CPU per 1,000 {}", D::ITEMS),
                spent * 1e6 / count as f64,
                " ms",
            ),
        ])
    }

    /// Adds the figures of the quiet server and of a restart.
    async fn measure_server(&mut self, mut figures: Vec<Figure>) -> Result<Vec<Figure>> {
        tokio::time::sleep(QUIET_AFTER).await;
        self.server.load_folder()?;

        for (what, addresses) in self.data.list_reads(&self.server.up.url) {
            let mut millis = time_reads(&addresses).await?;
            for p in [50.0, 99.0] {
                figures.push(Figure::new(
                    format!("{what}, p{p}"),
                    percentile(&mut millis, p),
                    " ms",
                ));
            }
        }

        figures.push(Figure::new(
            "resident memory",
            self.server.up.memory()?,
            " MiB",
        ));
        figures.push(Figure::new("orderly stop", self.server.stop().await?, " s"));
        figures.push(Figure::new(
            "data folder",
            self.server.measure_folder()?,
            " MiB",
        ));

        let began = Instant::now();
        self.server.start_again().await?;
        self.data.wait_until_processed(&self.server.up.url).await?;
        figures.push(Figure::new(
            "start until it serves all data",
            began.elapsed().as_secs_f64(),
            " s",
        ));

        // The table is printed only at the end, which may be hours later.
        eprintln!("growth: {}", describe_figures(&figures));
        Ok(figures)
    }
}

//! Contests: the page with ingest and tally in one process, on embedded stores.

mod browser;
mod corrections;
mod dashboard;
mod evening;
mod hall;
mod hidden;
mod live;
mod log;
mod organize;
mod organizer;
mod pages;
mod rankings;
mod screens;
mod vote;
mod world;

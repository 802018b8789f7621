//! Tests the page over HTTP and in a real browser, in front of a mock of Marea's API that records requests.

mod alone;
mod api;
mod browser;
mod computations;
mod contests;
mod driver;
mod errors;
mod events;
mod every_page;
mod forms;
mod installation;
mod keycloak;
mod login;
mod long_lists;
mod overview;
mod page_sizes;
mod pages;
mod system;
mod windows;

//! Runs a future as a job that a hot swap must not end.
//!
//! This calls the interface `jobs` directly instead of through [`Host`](crate::Host), so that a plugin
//! without jobs does not import it.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

#[cfg(target_arch = "wasm32")]
use crate::bindings::protection::glomers::node::jobs;
use crate::executor::Source;
use crate::runtime::Runtime;

/// A swap in a unit test does not wait, so it delays no job. It is refused while one is open.
#[cfg(not(target_arch = "wasm32"))]
mod jobs {
    pub(super) fn wait(_within: u64, _request: u64) -> u64 {
        0
    }

    pub(super) fn begin(_name: &str) -> u64 {
        1
    }

    pub(super) fn end(_job: u64) {}
}

/// Dropping it ends the job.
struct OpenJob<'r> {
    runtime: &'r Runtime,
    id: u64,
}

impl OpenJob<'_> {
    fn begin(runtime: &Runtime, source: Source) -> OpenJob<'_> {
        runtime.open_jobs.fetch_add(1, Ordering::Relaxed);
        OpenJob { runtime, id: jobs::begin(&format!("the job at {}:{}", source.file(), source.line())) }
    }
}

impl Drop for OpenJob<'_> {
    fn drop(&mut self) {
        self.runtime.open_jobs.fetch_sub(1, Ordering::Relaxed);
        jobs::end(self.id);
    }
}

pub(crate) async fn run<F: Future>(runtime: Arc<Runtime>, source: Source, work: F) -> F::Output {
    let lineage = runtime.executor.lineage();
    let timer = jobs::wait(lineage.job, lineage.request.unwrap_or(0));
    if timer != 0 {
        runtime.await_timer(timer, Some(source)).await;
    }
    let job = OpenJob::begin(&runtime, source);
    let mut work = pin!(work);
    // A task may poll several futures in turn, so it belongs to the job only while it polls this one.
    poll_fn(|context| {
        let outer = runtime.executor.replace_job(job.id);
        let polled = work.as_mut().poll(context);
        runtime.executor.replace_job(outer);
        polled
    })
    .await
}

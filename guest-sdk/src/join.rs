//! Awaits several futures concurrently.

use std::pin::Pin;
use std::task::Poll;

/// Runs futures concurrently, and returns their results in the same order. At the first error, it drops the
/// unfinished futures and returns that error.
///
/// ```
/// # use guest_sdk::{Node, Result, try_join_all};
/// # use serde::{Deserialize, Serialize};
/// # #[derive(Serialize)]
/// # #[serde(rename_all = "snake_case")]
/// # enum Request { Count }
/// #[derive(Deserialize)]
/// struct Count {
///     count: u64,
/// }
///
/// /// Sums the peers' counts. The calls run concurrently, so this takes as long as the slowest one.
/// async fn total<S>(node: &Node<S>) -> Result<u64> {
///     let counts = node.peers().map(|peer| node.call::<Count, _>(peer, &Request::Count));
///     Ok(try_join_all(counts).await?.iter().map(|answer| answer.count).sum())
/// }
/// ```
pub async fn try_join_all<T, E, F>(futures: impl IntoIterator<Item = F>) -> Result<Vec<T>, E>
where
    F: IntoFuture<Output = Result<T, E>>,
{
    let mut branches: Vec<Branch<F::IntoFuture, T>> =
        futures.into_iter().map(|future| Branch::Running(Box::pin(future.into_future()))).collect();
    std::future::poll_fn(|cx| {
        let mut is_waiting = false;
        for branch in &mut branches {
            let Branch::Running(future) = branch else { continue };
            match future.as_mut().poll(cx)? {
                Poll::Ready(result) => *branch = Branch::Done(result),
                Poll::Pending => is_waiting = true,
            }
        }
        if is_waiting { Poll::Pending } else { Poll::Ready(Ok(())) }
    })
    .await?;
    let done = branches.into_iter().filter_map(|branch| match branch {
        Branch::Done(result) => Some(result),
        Branch::Running(_) => None,
    });
    Ok(done.collect())
}

enum Branch<F, T> {
    Running(Pin<Box<F>>),
    Done(T),
}

#[cfg(test)]
mod tests {
    use std::future::Ready;
    use std::sync::Arc;
    use std::task::{Context, Waker};

    use super::*;

    /// A future that completes with `name` after `polls` polls. It fails if the name is 'x'.
    fn after(polls: u32, name: char) -> impl Future<Output = Result<char, char>> {
        let mut left = polls;
        std::future::poll_fn(move |_| {
            left = left.checked_sub(1).expect("a future that is done is not polled again");
            match left {
                0 => Poll::Ready(if name == 'x' { Err(name) } else { Ok(name) }),
                _ => Poll::Pending,
            }
        })
    }

    /// Polls a future to completion, and returns its output and the number of polls.
    fn run<T>(future: impl Future<Output = T>) -> (T, u32) {
        let mut future = std::pin::pin!(future);
        for polls in 1.. {
            if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                return (output, polls);
            }
        }
        unreachable!("it ends")
    }

    #[test]
    fn results_come_in_the_order_of_the_futures_when_the_slowest_is_done() {
        let futures = [after(3, 'a'), after(1, 'b'), after(2, 'c')];
        assert_eq!(run(try_join_all(futures)), (Ok(vec!['a', 'b', 'c']), 3));
    }

    #[test]
    fn the_first_error_ends_the_wait_and_drops_the_rest() {
        let witness = Arc::new(());
        let futures = [(u32::MAX, 'a'), (2, 'x')].map(|(polls, name)| {
            let held = witness.clone();
            async move {
                let outcome = after(polls, name).await;
                drop(held);
                outcome
            }
        });
        assert_eq!(run(try_join_all(futures)), (Err('x'), 2));
        assert_eq!(Arc::strong_count(&witness), 1);
    }

    #[test]
    fn nothing_takes_no_time() {
        assert_eq!(run(try_join_all(Vec::<Ready<Result<(), ()>>>::new())), (Ok(vec![]), 1));
    }
}

//! Tests that responses are sent in order, and that pending ones use little memory.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::task::noop_waker;
use gofka_core::trace::Stage;
use gofka_node::clock::Clock;
use gofka_node::trace::Waits;
use gofka_wire::{FileRange, Part};
use tokio::sync::oneshot;

use super::*;

fn ticket(correlation_id: i32, request_bytes: usize) -> Ticket {
    Ticket {
        key: 0,
        correlation_id,
        header_version: 0,
        request_bytes,
        changes: States::NONE,
        version: 0,
        client_id: None,
        arrived: Clock::start().stopwatch(),
        marks: Marks::new(Duration::ZERO, Duration::ZERO),
        _permit: MemoryBudget::new(1024).permit(),
    }
}

fn new_queue() -> Queue {
    Queue::new(MemoryBudget::new(64 << 20))
}

fn reply(size: usize) -> Reply {
    Reply::parts(vec![Bytes::from(vec![0; size])])
}

fn next(queue: &Queue) -> Poll<Option<i32>> {
    let waker = noop_waker();
    queue
        .poll_next(&mut Context::from_waker(&waker))
        .map(|next| next.map(|(ticket, _)| ticket.correlation_id))
}

#[test]
fn replies_leave_in_request_order() {
    let queue = new_queue();
    let (send, receive) = oneshot::channel::<()>();
    let slow = async move {
        receive.await.expect("the sender lives");
        reply(1)
    };
    queue.push(ticket(1, 1), QueuedResponse::Waiting(Box::pin(slow)));
    queue.push(ticket(2, 1), QueuedResponse::Ready(reply(1)));
    queue.push(ticket(3, 1), QueuedResponse::Waiting(Box::pin(async { reply(1) })));
    assert!(next(&queue).is_pending());
    send.send(()).expect("the future waits");
    assert_eq!(next(&queue), Poll::Ready(Some(1)));
    assert_eq!(next(&queue), Poll::Ready(Some(2)));
    assert_eq!(next(&queue), Poll::Ready(Some(3)));
    assert!(next(&queue).is_pending());
    queue.end();
    assert_eq!(next(&queue), Poll::Ready(None));
}

#[test]
fn an_answer_is_slow_behind_a_slow_one_but_not_behind_a_long_poll() {
    let minute = Duration::from_secs(60);
    for (waits, is_slow) in [(Waits::all(Stage::Sync), true), (Waits::INTENDED, false)] {
        let queue = new_queue();
        let first = async move { reply(1).after(waits) };
        queue.push(ticket(1, 1), QueuedResponse::Waiting(Box::pin(first)));
        let mut second = ticket(2, 1);
        second.arrived = second.arrived.earlier_by(minute);
        let waited = second.arrived.elapsed();
        queue.push(second, QueuedResponse::Ready(reply(1)));
        assert_eq!(next(&queue), Poll::Ready(Some(1)));
        let taken = queue.poll_next(&mut Context::from_waker(&noop_waker()));
        let Poll::Ready(Some((second, reply))) = taken else { panic!("it is ready") };
        let times = second.marks.answered(waited, reply.waits());
        let queued = if is_slow { waited.as_micros() as u32 } else { 0 };
        assert_eq!(times.iter().last(), Some((Stage::ResponseQueue, queued)));
    }
}

#[test]
fn a_request_waits_for_the_changes_that_it_sees_and_for_no_others() {
    let queue = new_queue();
    let (send, receive) = oneshot::channel::<()>();
    let change = async move {
        receive.await.expect("the sender lives");
        reply(1)
    };
    queue.push(ticket(0, 1), QueuedResponse::Waiting(Box::pin(std::future::pending())));
    let changing = Ticket { changes: States::RECORDS, ..ticket(1, 1) };
    queue.push(changing, QueuedResponse::Waiting(Box::pin(change)));
    assert!(queue.poll_settled(States::TRANSACTIONS).is_ready());
    let sees = States::TRANSACTIONS.and(States::RECORDS);
    assert!(queue.poll_settled(sees).is_pending());
    assert!(next(&queue).is_pending() && !queue.reader_can_go_on());
    send.send(()).expect("the future waits");
    assert!(next(&queue).is_pending(), "an earlier request keeps the answer, not the change");
    assert!(queue.reader_can_go_on());
    assert!(queue.poll_settled(sees).is_ready());
}

#[test]
fn answers_overlap_until_enough_are_ready() {
    let queue = new_queue();
    queue.push(ticket(0, 1), QueuedResponse::Waiting(Box::pin(std::future::pending())));
    let started = std::sync::Arc::new(std::sync::atomic::AtomicUsize::new(0));
    for id in 1..10 {
        let started = started.clone();
        let answer = async move {
            started.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            reply(READY_BYTES_MAX / 2)
        };
        queue.push(ticket(id, 1), QueuedResponse::Waiting(Box::pin(answer)));
    }
    assert!(next(&queue).is_pending());
    assert_eq!(started.load(std::sync::atomic::Ordering::Relaxed), 2);
    assert!(queue.parks_memory());
}

#[test]
fn the_reader_waits_for_room_in_requests_and_in_bytes() {
    let queue = new_queue();
    for id in 0..REQUESTS_MAX as i32 {
        assert!(queue.poll_room().is_ready());
        queue.push(ticket(id, 1), QueuedResponse::Ready(reply(1)));
    }
    assert!(queue.poll_room().is_pending());
    assert!(!queue.reader_can_go_on());
    assert_eq!(next(&queue), Poll::Ready(Some(0)));
    assert!(queue.reader_can_go_on());
    assert!(!queue.reader_can_go_on(), "told once");

    let queue = new_queue();
    queue.push(ticket(0, REQUEST_BYTES_MAX), QueuedResponse::Ready(reply(1)));
    assert!(queue.poll_room().is_pending());

    let queue = new_queue();
    queue.push(ticket(0, 1), QueuedResponse::Ready(reply(READY_BYTES_MAX)));
    assert!(queue.poll_room().is_pending());
}

#[test]
fn answers_that_are_not_read_hold_few_files_open_and_no_memory() {
    let queue = new_queue();
    let file = Arc::new(tempfile::tempfile().expect("a file"));
    queue.push(ticket(0, 1), QueuedResponse::Waiting(Box::pin(std::future::pending())));
    let mut count = 0;
    while queue.poll_room().is_ready() {
        let range = FileRange { file: file.clone(), position: 0, len: READY_BYTES_MAX / 4 };
        queue.push(ticket(1, 1), QueuedResponse::Ready(Reply::parts([Part::File(range)])));
        count += 1;
    }
    assert_eq!(count, 4);
    assert!(!queue.parks_memory());
}

/// Takes the next response, which is ready.
fn take(queue: &Queue) -> Reply {
    let waker = noop_waker();
    match queue.poll_next(&mut Context::from_waker(&waker)) {
        Poll::Ready(Some((_, reply))) => reply,
        _ => panic!("the answer is ready"),
    }
}

#[test]
fn a_large_answer_waits_for_memory_and_a_small_one_does_not() {
    let memory = MemoryBudget::new(3 * SMALL_BYTES);
    let queues = [(); 4].map(|()| Queue::new(memory.clone()));
    let push = |queue: &Queue, size| queue.push(ticket(0, 1), QueuedResponse::Ready(reply(size)));
    for queue in &queues[..3] {
        push(queue, 2 * SMALL_BYTES);
    }
    let held = take(&queues[0]);
    let beyond = take(&queues[1]);
    assert_eq!(memory.available_bytes(), SMALL_BYTES, "one may go beyond what there is");
    assert!(next(&queues[2]).is_pending() && memory.is_awaited());
    assert!(queues[2].poll_room().is_pending(), "nothing else is made meanwhile");
    push(&queues[3], SMALL_BYTES);
    drop(take(&queues[3]));
    drop(held);
    drop(take(&queues[2]));
    assert!(!memory.is_awaited() && queues[2].reader_can_go_on());
    drop(beyond);
    assert_eq!(memory.available_bytes(), 3 * SMALL_BYTES);
}

#[test]
fn an_answer_behind_another_does_not_take_the_memory_that_the_first_may_need() {
    let memory = MemoryBudget::new(2 * SMALL_BYTES);
    let mut all = memory.permit();
    assert!(all.try_hold(2 * SMALL_BYTES));
    let queue = Queue::new(memory.clone());
    let (send, receive) = oneshot::channel::<()>();
    let slow = async move {
        receive.await.expect("the sender lives");
        reply(2 * SMALL_BYTES)
    };
    queue.push(ticket(0, 1), QueuedResponse::Waiting(Box::pin(slow)));
    queue.push(ticket(1, 1), QueuedResponse::Ready(reply(2 * SMALL_BYTES)));
    assert!(next(&queue).is_pending() && !memory.is_awaited());
    assert!(!queue.parks_memory());
    drop(all);
    assert!(next(&queue).is_pending());
    assert_eq!(memory.available_bytes(), 2 * SMALL_BYTES);
    send.send(()).expect("the future waits");
    assert_eq!(next(&queue), Poll::Ready(Some(0)));
    assert_eq!(next(&queue), Poll::Ready(Some(1)));
}

#[test]
fn small_answers_that_are_not_read_need_memory_too() {
    const SIZE: usize = SMALL_BYTES / 4;
    let memory = MemoryBudget::new(2 * SMALL_BYTES);
    let queue = Queue::new(memory.clone());
    let push = |count| {
        (0..count).for_each(|id| queue.push(ticket(id, 1), QueuedResponse::Ready(reply(SIZE))));
    };
    push(4);
    assert_eq!(memory.available_bytes(), 2 * SMALL_BYTES, "a few cost nothing");
    let first: Vec<Reply> = (0..4).map(|_| take(&queue)).collect();
    push(6);
    assert_eq!(memory.available_bytes(), 2 * SIZE, "also while the writer has the first");
    assert!(queue.poll_room().is_ready());
    push(1);
    assert!(queue.poll_room().is_pending(), "short of memory, none is read ahead");
    push(2);
    assert_eq!(memory.available_bytes(), 0, "the last one waits");
    drop(first);
    (0..9).for_each(|_| drop(take(&queue)));
    queue.sent();
    assert_eq!(memory.available_bytes(), 2 * SMALL_BYTES);
    push(4);
    assert_eq!(memory.available_bytes(), 2 * SMALL_BYTES, "what is sent is forgotten");
}

#[test]
fn ready_responses_are_sent_when_the_rest_is_abandoned() {
    let queue = new_queue();
    queue.push(ticket(1, 0), QueuedResponse::Ready(reply(1)));
    queue.push(ticket(2, 0), QueuedResponse::Waiting(Box::pin(std::future::pending())));
    queue.push(ticket(3, 0), QueuedResponse::Ready(reply(1)));
    queue.end();
    queue.abandon_waiting();
    assert_eq!([next(&queue), next(&queue)], [Poll::Ready(Some(1)), Poll::Ready(None)]);
}

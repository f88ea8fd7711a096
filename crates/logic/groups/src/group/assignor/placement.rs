//! Decides which partitions of a pool each member gets, once the number per member is known.
//!
//! Called by both assignors. Members and partitions are indexes into the pool's lists.

use std::collections::{BTreeMap, VecDeque};

/// A member of a pool.
pub(super) struct PoolMember<'a> {
    pub(super) rack: Option<&'a str>,
    /// How many more items it gets.
    pub(super) quota: usize,
}

/// A partition of a pool, or several that stay together.
pub(super) struct Item<'a> {
    /// The preferred member.
    pub(super) favourite: Option<usize>,
    /// Among items with the same preferred member, those with a low rank stay with that member.
    pub(super) rank: i32,
    /// The racks that have a replica of it.
    pub(super) racks: Vec<&'a str>,
}

/// Returns the taker of each item. The quotas must add up to the number of items.
pub(super) fn place(mut takers: Vec<PoolMember<'_>>, items: &[Item<'_>]) -> Vec<usize> {
    let mut placed: Vec<Option<usize>> = vec![None; items.len()];
    let mut by_rank: Vec<usize> = (0..items.len()).collect();
    by_rank.sort_by_key(|item| items[*item].rank);
    let to_favourites =
        |takers: &mut [PoolMember<'_>], placed: &mut [Option<usize>], near: bool| {
            for at in &by_rank {
                let item = &items[*at];
                let Some(favourite) = item.favourite.filter(|_| placed[*at].is_none()) else {
                    continue;
                };
                let PoolMember { rack, quota } = &mut takers[favourite];
                if *quota > 0 && (!near || rack.is_some_and(|rack| item.racks.contains(&rack))) {
                    *quota -= 1;
                    placed[*at] = Some(favourite);
                }
            }
        };
    if takers.iter().any(|taker| taker.rack.is_some()) {
        to_favourites(&mut takers, &mut placed, true);
        to_neighbours(&mut takers, items, &mut placed);
    }
    to_favourites(&mut takers, &mut placed, false);
    let mut turns: VecDeque<usize> = (0..takers.len()).collect();
    let mut next = || deal(&mut takers, &mut turns).expect("the quotas add up");
    placed.into_iter().map(|taker| taker.unwrap_or_else(&mut next)).collect()
}

/// Assigns items to takers in one of their racks. Items with the fewest racks go first, each to the
/// rack with the most remaining quota.
fn to_neighbours(takers: &mut [PoolMember<'_>], items: &[Item<'_>], placed: &mut [Option<usize>]) {
    let mut racks: BTreeMap<&str, (usize, VecDeque<usize>)> = BTreeMap::new();
    for (number, taker) in takers.iter().enumerate() {
        if let Some(rack) = taker.rack {
            let (room, turns) = racks.entry(rack).or_default();
            *room += taker.quota;
            turns.push_back(number);
        }
    }
    let mut open: Vec<usize> = (0..items.len()).filter(|item| placed[*item].is_none()).collect();
    open.sort_by_key(|item| items[*item].racks.len());
    for item in open {
        let room = |rack: &&&str| racks.get(**rack).map_or(0, |(room, _)| *room);
        let best = items[item].racks.iter().max_by_key(room);
        if let Some((room, turns)) = best.and_then(|rack| racks.get_mut(rack)) {
            placed[item] = deal(takers, turns);
            *room = room.saturating_sub(1);
        }
    }
}

/// The next taker with remaining quota, round-robin, so that no topic goes to a single member.
fn deal(takers: &mut [PoolMember<'_>], turns: &mut VecDeque<usize>) -> Option<usize> {
    loop {
        let taker = turns.pop_front()?;
        if takers[taker].quota > 0 {
            takers[taker].quota -= 1;
            turns.push_back(taker);
            return Some(taker);
        }
    }
}

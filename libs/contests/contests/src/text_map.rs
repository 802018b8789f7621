//! An ordered map from texts to small values, for millions of entries.
//!
//! It is a B-tree whose leaves keep their texts in one string. Clones share all nodes until one of them changes, so a
//! snapshot is free, and comparing two snapshots costs only as much as their difference.

use std::{cmp::Ordering, collections::HashSet, fmt, iter, sync::Arc};

#[cfg(test)]
mod tests;

/// Most entries of a leaf, and most children of a branch. Changing a shared leaf copies it.
const MAX_WIDTH: usize = 64;
/// A full leaf grows by this part of its size. Doubling would leave a third of the memory unused.
const GROWTH_DIVISOR: usize = 8;

#[derive(Clone)]
pub(crate) struct TextMap<V> {
    root: Arc<Node<V>>,
}

#[derive(Clone)]
enum Node<V> {
    Leaf(Leaf<V>),
    Branch { len: usize, children: Vec<Child<V>> },
}

#[derive(Clone)]
struct Child<V> {
    /// Greater than all keys of earlier children, and at most its own first key. Unused in the first child.
    bound: Arc<str>,
    node: Arc<Node<V>>,
}

#[derive(Clone)]
struct Leaf<V> {
    keys: String,
    /// Position in `keys` after each key.
    ends: Vec<u32>,
    values: Vec<V>,
}

impl<V> Default for TextMap<V> {
    fn default() -> Self {
        let leaf = Leaf {
            keys: String::new(),
            ends: vec![],
            values: vec![],
        };
        Self {
            root: Arc::new(Node::Leaf(leaf)),
        }
    }
}

impl<V: Clone + fmt::Debug> fmt::Debug for TextMap<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter_from(0)).finish()
    }
}

impl<V: Clone + PartialEq> PartialEq for TextMap<V> {
    fn eq(&self, other: &Self) -> bool {
        self.list_changes(other).next().is_none()
    }
}

impl<V: Clone + Eq> Eq for TextMap<V> {}

impl<V: Clone> TextMap<V> {
    pub(crate) fn len(&self) -> usize {
        self.root.len()
    }

    pub(crate) fn get(&self, key: &str) -> Option<&V> {
        let mut node = &*self.root;
        loop {
            match node {
                Node::Leaf(leaf) => return leaf.search(key).ok().map(|at| &leaf.values[at]),
                Node::Branch { children, .. } => node = &children[find_child(children, key)].node,
            }
        }
    }

    /// Returns the number of smaller keys.
    pub(crate) fn count_before(&self, key: &str) -> usize {
        let mut node = &*self.root;
        let mut before = 0;
        loop {
            match node {
                Node::Leaf(leaf) => return before + leaf.search(key).unwrap_or_else(|at| at),
                Node::Branch { children, .. } => {
                    let at = find_child(children, key);
                    before += count_entries(&children[..at]);
                    node = &children[at].node;
                }
            }
        }
    }

    /// Returns the entries in order, after skipping some.
    pub(crate) fn iter_from(&self, mut position: usize) -> impl Iterator<Item = (&str, &V)> {
        let leaves = iter::from_fn(move || {
            let (leaf, first) = self.root.find_leaf(position)?;
            position += leaf.values.len() - first;
            Some(leaf.iter_from(first))
        });
        leaves.flatten()
    }

    /// Returns the entries whose keys begin with a prefix, without that prefix.
    pub(crate) fn list_prefixed(&self, prefix: String) -> impl Iterator<Item = (&str, &V)> {
        self.iter_from(self.count_before(&prefix))
            .map_while(move |(key, value)| Some((key.strip_prefix(&prefix)?, value)))
    }

    pub(crate) fn insert(&mut self, key: &str, value: V) {
        let Some(right) = Arc::make_mut(&mut self.root).insert(key, value) else {
            return;
        };

        let left = Child {
            bound: "".into(),
            node: self.root.clone(),
        };
        self.root = Arc::new(Node::with_children(vec![left, right]));
    }

    pub(crate) fn remove(&mut self, key: &str) {
        Arc::make_mut(&mut self.root).remove(key);
        if self.len() == 0 {
            *self = Self::default();
        }
    }

    /// Returns the keys whose values differ, in order, each with its value here and in the other map.
    pub(crate) fn list_changes<'m>(
        &'m self,
        other: &'m Self,
    ) -> impl Iterator<Item = (&'m str, Option<&'m V>, Option<&'m V>)>
    where
        V: PartialEq,
    {
        let [mut old, mut new] = list_unshared_leaves([&self.root, &other.root]).map(|leaves| {
            let entries = leaves.into_iter().flat_map(|leaf| leaf.iter_from(0));
            entries.peekable()
        });

        let pairs = iter::from_fn(move || {
            let order = match (old.peek(), new.peek()) {
                (Some((old, _)), Some((new, _))) => old.cmp(new),
                (Some(_), None) => Ordering::Less,
                (None, _) => Ordering::Greater,
            };
            let old = old.next_if(|_| order.is_le());
            let new = new.next_if(|_| order.is_ge());
            Some((old.or(new)?.0, old.unzip().1, new.unzip().1))
        });
        pairs.filter(|(_, old, new)| old != new)
    }
}

/// Returns the leaves of each tree that the other one lacks, in order.
fn list_unshared_leaves<V>(roots: [&Node<V>; 2]) -> [Vec<&Leaf<V>>; 2] {
    let mut sides = roots.map(|root| vec![root]);
    loop {
        let [left, right] = sides.each_ref().map(|nodes| {
            HashSet::<*const Node<V>>::from_iter(nodes.iter().copied().map(std::ptr::from_ref))
        });

        let mut leaves = [vec![], vec![]];
        let mut has_branches = false;
        for ((nodes, others), leaves) in sides.iter_mut().zip([right, left]).zip(&mut leaves) {
            for node in std::mem::take(nodes) {
                match node {
                    _ if others.contains(&std::ptr::from_ref(node)) => {}
                    Node::Leaf(leaf) => {
                        nodes.push(node);
                        leaves.push(leaf);
                    }
                    Node::Branch { children, .. } => {
                        nodes.extend(children.iter().map(|child| &*child.node));
                        has_branches = true;
                    }
                }
            }
        }

        if !has_branches {
            return leaves;
        }
    }
}

fn find_child<V>(children: &[Child<V>], key: &str) -> usize {
    children[1..].partition_point(|child| *child.bound <= *key)
}

fn count_entries<V: Clone>(children: &[Child<V>]) -> usize {
    children.iter().map(|child| child.node.len()).sum()
}

impl<V: Clone> Node<V> {
    fn with_children(children: Vec<Child<V>>) -> Self {
        let len = count_entries(&children);
        Self::Branch { len, children }
    }

    fn len(&self) -> usize {
        match self {
            Self::Leaf(leaf) => leaf.values.len(),
            Self::Branch { len, .. } => *len,
        }
    }

    /// Returns the leaf with the entry at a position, and the entry's position in that leaf.
    fn find_leaf(&self, mut position: usize) -> Option<(&Leaf<V>, usize)> {
        let children = match self {
            Self::Leaf(leaf) => return (position < leaf.values.len()).then_some((leaf, position)),
            Self::Branch { children, .. } => children,
        };

        for Child { node, .. } in children {
            if position < node.len() {
                return node.find_leaf(position);
            }
            position -= node.len();
        }
        None
    }

    /// Returns the upper half of the node if it has become too wide.
    fn insert(&mut self, key: &str, value: V) -> Option<Child<V>> {
        let (len, children) = match self {
            Self::Leaf(leaf) => {
                match leaf.search(key) {
                    Ok(at) => leaf.values[at] = value,
                    Err(at) => leaf.insert(at, key, value),
                }
                return (leaf.values.len() > MAX_WIDTH).then(|| leaf.split());
            }
            Self::Branch { len, children } => (len, children),
        };

        let at = find_child(children, key);
        let child = Arc::make_mut(&mut children[at].node);
        *len -= child.len();
        let right = child.insert(key, value);
        *len += child.len();

        let right = right?;
        *len += right.node.len();
        children.insert(at + 1, right);
        if children.len() <= MAX_WIDTH {
            return None;
        }

        let upper = children.split_off(MAX_WIDTH / 2);
        *len = count_entries(children);
        Some(Child {
            bound: upper[0].bound.clone(),
            node: Arc::new(Self::with_children(upper)),
        })
    }

    /// Drops empty nodes, but does not merge small ones: a leaf's memory shrinks with its entries.
    fn remove(&mut self, key: &str) {
        match self {
            Self::Leaf(leaf) => {
                if let Ok(at) = leaf.search(key) {
                    leaf.remove(at);
                }
            }
            Self::Branch { len, children } => {
                let at = find_child(children, key);
                let child = Arc::make_mut(&mut children[at].node);
                *len -= child.len();
                child.remove(key);
                *len += child.len();

                if child.len() == 0 {
                    children.remove(at);
                }
            }
        }
    }
}

impl<V> Leaf<V> {
    fn find_start(&self, at: usize) -> usize {
        if at == 0 {
            0
        } else {
            self.ends[at - 1] as usize
        }
    }

    fn key(&self, at: usize) -> &str {
        &self.keys[self.find_start(at)..self.ends[at] as usize]
    }

    fn iter_from(&self, first: usize) -> impl Iterator<Item = (&str, &V)> {
        (first..self.values.len()).map(|at| (self.key(at), &self.values[at]))
    }

    /// Returns the position of a key, or else the position at which it belongs.
    fn search(&self, key: &str) -> Result<usize, usize> {
        let (mut low, mut high) = (0, self.values.len());
        while low < high {
            let middle = low.midpoint(high);
            match self.key(middle).cmp(key) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    fn insert(&mut self, at: usize, key: &str, value: V) {
        if self.keys.capacity() < self.keys.len() + key.len() {
            self.keys
                .reserve_exact(key.len() + self.keys.len() / GROWTH_DIVISOR);
        }
        if self.ends.capacity() == self.ends.len() {
            self.ends.reserve_exact(MAX_WIDTH / GROWTH_DIVISOR);
            self.values.reserve_exact(MAX_WIDTH / GROWTH_DIVISOR);
        }

        let start = self.find_start(at);
        self.keys.insert_str(start, key);
        self.values.insert(at, value);
        self.ends.insert(at, start as u32);
        for end in &mut self.ends[at..] {
            *end += key.len() as u32;
        }
    }

    fn remove(&mut self, at: usize) {
        let range = self.find_start(at)..self.ends.remove(at) as usize;
        for end in &mut self.ends[at..] {
            *end -= range.len() as u32;
        }
        self.keys.drain(range);
        self.values.remove(at);

        if self.ends.len() < self.ends.capacity() / 2 {
            self.shrink();
        }
    }

    fn split(&mut self) -> Child<V> {
        let half = self.values.len() / 2;
        let start = self.find_start(half);
        let upper = Self {
            keys: self.keys.split_off(start),
            ends: Vec::from_iter(self.ends.drain(half..).map(|end| end - start as u32)),
            values: self.values.split_off(half),
        };
        self.shrink();

        Child {
            bound: upper.key(0).into(),
            node: Arc::new(Node::Leaf(upper)),
        }
    }

    fn shrink(&mut self) {
        self.keys.shrink_to_fit();
        self.ends.shrink_to_fit();
        self.values.shrink_to_fit();
    }
}

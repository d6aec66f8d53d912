//! A path dependency, with the forms of Rust that probes must not break.
#![no_std]
#![forbid(unsafe_code)]
#![deny(warnings)]

const fn double(count: usize) -> usize {
    count * 2 // not counted
}

pub struct Log(pub [u8; double(1)]);

impl Log {
    const FIRST: usize = {
        let first = 0; // not counted
        double(first)
    };

    #[inline(always)]
    pub fn append(&mut self) -> usize {
        #![allow(unused_labels)]
        #[cfg(not(target_family = "wasm"))]
        native(); // not counted
        self.0[Self::FIRST] = const { 1 + 1 }; // runs
        let next = |a: usize| move |b: usize| { a } + b; // runs
        match self.0.first() {
            Some(0) => 0,                  // never runs
            Some(_) => next("é".len())(1), // runs
            None => unreachable!(),        // never runs
        }
    }

    pub fn install_snapshot<T>(&mut self, _: T) {
        self.0 = [0; { double(1) }]; // never runs
    }
}

#[cfg(not(target_family = "wasm"))]
fn native() {} // not counted

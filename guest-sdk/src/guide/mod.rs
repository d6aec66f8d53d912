// Each chapter is a module for `cargo doc`. A chapter defines its links as files, for readers of the source.
// `links.txt` defines them as modules, and takes precedence here because it comes first.
#![doc = include_str!("links.txt")]
#![doc = include_str!("README.md")]

macro_rules! chapters {
    ($($name:ident)*) => {$(
        #[doc = include_str!("links.txt")]
        #[doc = include_str!(concat!(stringify!($name), ".md"))]
        pub mod $name {}
    )*};
}

chapters!(
    challenge_1 challenge_2 hot_swap challenge_3a challenge_3b challenge_3c challenge_3d challenge_3e challenge_4 challenge_5a challenge_5b
    challenge_5c challenge_6a challenge_6b challenge_6c faults storage hunting libraries servers workloads cluster seats for_c for_go
    for_javascript for_python for_zig
);

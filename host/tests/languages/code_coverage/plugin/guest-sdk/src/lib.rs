//! As much of an SDK as an echo plugin needs.

#[link(wasm_import_module = "glomers:node/host@0.1.1")]
unsafe extern "C" {
    #[link_name = "reply"]
    fn host_reply(to: u64, body: *const u8, length: usize);
}

pub fn reply(to: u64, body: &str) {
    unsafe { host_reply(to, body.as_ptr(), body.len()) }
}

/// Allocates a string or list for the host, which never resizes one here.
#[unsafe(no_mangle)]
extern "C" fn cabi_realloc(_: *mut u8, _: usize, _: usize, size: usize) -> *mut u64 {
    vec![0; size.div_ceil(8)].leak().as_mut_ptr()
}

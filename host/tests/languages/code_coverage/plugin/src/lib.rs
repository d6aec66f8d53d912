//! An echo plugin for coverage tests. A comment at the end of a line says what must be reported for it.

mod replies;

#[unsafe(export_name = "glomers:node/node@0.1.1#init")]
extern "C" fn init(_: u32, _: u32, _: u32, _: u32, _: u32, _: u32) -> &'static [u32; 3] {
    &[0; 3] // runs
}

#[unsafe(export_name = "glomers:node/node@0.1.1#on-message")]
extern "C" fn on_message(_: u32, _: u32, _: u32, request: u64, body: *const u8, length: usize) {
    let body = String::from_utf8_lossy(unsafe { std::slice::from_raw_parts(body, length) });
    guest_sdk::reply(request, &replies::to(&body)); // runs
}

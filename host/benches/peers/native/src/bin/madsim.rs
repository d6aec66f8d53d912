//! The protocol in madsim. It needs `--cfg madsim`.

use madsim::{net::UdpSocket, runtime::Runtime, time::sleep};
use std::{net::SocketAddr, sync::Arc, time::Duration};

fn main() {
    let ms = Duration::from_millis;
    let mut config = madsim::Config::default();
    config.net.send_latency = ms(1)..ms(5);
    let runtime = Runtime::with_seed_and_config(1, config);
    // Addresses exist only inside the simulator.
    let address = |n: u8| SocketAddr::from(([192, 0, 2, n + 1], 9000));
    for me in 0..5 {
        runtime.create_node().ip(address(me).ip()).build().spawn(async move {
            let socket = Arc::new(UdpSocket::bind(address(me)).await.unwrap());
            let sender = socket.clone();
            madsim::task::spawn(async move {
                for commit in 0.. {
                    sleep(ms(10)).await;
                    for peer in (0..5).filter(|n| *n != me) {
                        sender.send_to(address(peer), &peers::beat(commit)).await.unwrap();
                    }
                }
            });
            let mut buffer = [0; 256];
            loop {
                let (length, from) = socket.recv_from(&mut buffer).await.unwrap();
                if let Some(reply) = peers::receive(&buffer[..length]) {
                    socket.send_to(from, &reply).await.unwrap();
                }
            }
        });
    }
    runtime.block_on(async { sleep(Duration::from_secs(peers::seconds())).await });
    println!("{:?}", peers::RECEIVED);
}

//! The protocol in turmoil.

use std::{rc::Rc, time::Duration};
use turmoil::net::UdpSocket;

fn main() {
    let ms = Duration::from_millis;
    let mut sim = turmoil::Builder::new()
        .simulation_duration(Duration::from_secs(100_000))
        .min_message_latency(ms(1))
        .max_message_latency(ms(5))
        .build();
    for me in 0..5 {
        sim.host(format!("n{me}"), move || async move {
            let socket = Rc::new(UdpSocket::bind("0.0.0.0:9000").await?);
            let sender = socket.clone();
            let others: Vec<_> =
                (0..5).filter(|n| *n != me).map(|n| (turmoil::lookup(format!("n{n}")), 9000)).collect();
            tokio::task::spawn_local(async move {
                for commit in 0.. {
                    tokio::time::sleep(ms(10)).await;
                    for peer in &others {
                        sender.send_to(&peers::beat(commit), *peer).await.unwrap();
                    }
                }
            });
            let mut buffer = [0; 256];
            loop {
                let (length, from) = socket.recv_from(&mut buffer).await?;
                if let Some(reply) = peers::receive(&buffer[..length]) {
                    socket.send_to(&reply, from).await?;
                }
            }
        });
    }
    sim.client("clock", async {
        tokio::time::sleep(Duration::from_secs(peers::seconds())).await;
        Ok(())
    });
    sim.run().unwrap();
    println!("{:?}", peers::RECEIVED);
}

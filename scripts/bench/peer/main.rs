//! Makes a key of 2 of 3. Then, for each number on standard input, makes so many signatures one after the other, and prints a line.
//! Both signers live in this process, and pass their messages in memory.
use sl_dkls23::{keygen::utils::gen_keyshares, sign};
use sl_mpc_mate::coord::SimpleMessageRelay;

#[tokio::main(flavor = "multi_thread", worker_threads = 1)]
async fn main() {
    let shares = gen_keyshares(2, 3, None).await;
    for line in std::io::stdin().lines() {
        let count: u32 = line.expect("a line").parse().expect("a number");
        for _ in 0..count {
            let relay = SimpleMessageRelay::new();
            let signers: Vec<_> = sign::setup_dsg(None, &shares[..2], "m")
                .into_iter()
                .map(|(setup, seed)| tokio::spawn(sign::run(setup, seed, relay.connect())))
                .collect();
            for signer in signers {
                signer.await.expect("a signer that ends").expect("a signature");
            }
        }
        println!("done");
    }
}

//! Generates the gRPC services from the files in `proto/`, without `protoc`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let files = ["proto/meridian.proto", "proto/disk.proto", "proto/question.proto"];
    let files = protox::compile(files, ["proto"])?;
    tonic_prost_build::configure().build_transport(false).bytes(".").compile_fds(files)?;
    Ok(())
}

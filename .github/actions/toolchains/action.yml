name: Toolchains
description: Installs the compilers and runtimes that CONTRIBUTING.md names

runs:
  using: composite
  steps:
    - name: Install Rust
      shell: bash
      run: |
        version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
        rustup toolchain install "$version" --profile minimal --component clippy,rustfmt --target wasm32-unknown-unknown
        rustup default "$version"
    - name: Install GCC and Maven
      shell: bash
      run: |
        export MERIDIAN_CACHE=$RUNNER_TEMP
        scripts/install-gcc.sh "$RUNNER_TEMP/bin"
        mvn --batch-mode --quiet dependency:unpack -DoutputDirectory="$RUNNER_TEMP" \
          -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin
        ln -s "$RUNNER_TEMP"/apache-maven-*/bin/mvn "$RUNNER_TEMP/bin"
        echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: actions/setup-node@v6
      with:
        node-version: 26
    - uses: actions/setup-go@v6
      with:
        go-version-file: tests/clients/go/go.mod
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25

name: test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        node: ['20.19', '22', '24', '26']
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the upgrade test builds an earlier version
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: ${{ matrix.node }}
      # Some tests need root, to simulate several hosts in network namespaces. .ci/run also runs
      # `npm test` as an ordinary user, so that it keeps working without root.
      - run: sudo env "PATH=$PATH" .ci/run
  # The runner has so many programs that a test could depend on one without saying so.
  slim:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          - { image: 'node:slim', user: root }
          - { image: 'node:20.19-slim', user: node }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      # One of the tests runs `npm start`.
      - run: >-
          git archive HEAD | docker run --interactive --user ${{ matrix.user }} ${{ matrix.image }}
          sh -c 'mkdir ~/quorate && cd ~/quorate && tar -x && npm test'
  # `npm test` needs Linux, but the tests of `npm start` don't. They cover `agent --dev` and `run`.
  macos:
    runs-on: macos-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: '24'
      - run: npm start -- --version
      # In the usual TMPDIR, the test's socket paths would be too long.
      - run: TMPDIR=/tmp npx vitest run --tagsFilter='!slow' test/e2e/start.test.ts

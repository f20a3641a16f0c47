name: soak
on:
  schedule:
    - cron: '17 2 * * 0'
  workflow_dispatch:
  workflow_call:
    inputs:
      file:
        description: The only test to run
        type: string
permissions:
  contents: read
jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the upgrade test builds an earlier version
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24
      - run: >-
          sudo apt-get update && sudo apt-get install --yes
          conntrack createrepo-c debian-archive-keyring debootstrap dnsmasq-base
          iputils-arping nftables qemu-user-static rpm rumur
      # The tests need root to boot Debian machines in namespaces.
      - run: sudo env "PATH=$PATH" CI=true npm run soak -- ${{ inputs.file }}

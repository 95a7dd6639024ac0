# This workflow is checked with actionlint, but has not run on GitHub yet.
name: CI

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  unit:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          cache: npm
      - run: npm test

  e2e:
    needs: unit
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # Labs need Debian and root. Their engines need a volume, because overlays cannot be nested.
    container:
      image: node:26-bookworm
      options: --privileged --init --cgroupns host
      volumes:
        - lab:/var/lib/skein-lab
        - /lib/modules:/lib/modules:ro
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Prepare the container
        run: |
          chown -R root: .
          apt-get update
          apt-get install -y kmod
          modprobe br_netfilter
      - run: npm run test:e2e
      - if: github.ref_type == 'tag'
        run: npm run release
      - if: github.ref_type == 'tag'
        uses: actions/upload-artifact@v6
        with:
          name: packages
          path: out/release
          if-no-files-found: error
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs
          path: .build/logs
          include-hidden-files: true

name: test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ${{ vars.TEST_RUNNER || 'ubuntu-latest' }}
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=75% --volume /tmp
    timeout-minutes: 90
    steps:
    - uses: actions/checkout@v4
      with: {persist-credentials: false, fetch-depth: 0}
    - run: git config --global --add safe.directory "$PWD"
    - run: .ci/run
    - if: failure()
      uses: actions/upload-artifact@v4
      with: {name: journals, path: bin/verify}

# Plans each pull request, and applies it after the merge. Copy it to .github/workflows.
#
# The runner needs muster, a way to the hosts, and an SSH key for them. Planning
# logs in as root too, so have the environment "cluster" require a reviewer.
# List the operators' keys in backup.recipients, so that they can open the backups.
name: cluster
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  muster:
    runs-on: self-hosted
    environment: cluster
    concurrency: cluster-${{ github.ref }}
    steps:
    - uses: actions/checkout@v4
    - run: muster inventory check
    - run: muster plan
    - if: github.event_name == 'push'
      run: muster apply
    - if: github.event_name == 'push'
      run: muster status

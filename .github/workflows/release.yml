# Builds and publishes the release of a tag. docs/development/releasing.md lists what it needs.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ${{ vars.RELEASE_RUNNER || 'ubuntu-latest' }}
    container: golang:1.26-bookworm
    timeout-minutes: 360
    steps:
    - name: Check the disk
      run: |
        free=$(df --block-size=GB --output=avail "$HOME" | tr -dc 0-9)
        if [ "$free" -lt 100 ]; then
          echo "::error::A release needs 100 GB of disk, and this runner has $free free. Name a larger one in the variable RELEASE_RUNNER."
          exit 1
        fi
    - uses: actions/checkout@v4
      with: {persist-credentials: false}
    - name: Compare the tag with the source
      run: grep -Fx "var Version = \"${GITHUB_REF_NAME#v}\"" internal/version/version.go
    - name: Prepare
      env:
        KEY: ${{ secrets.RELEASE_KEY }}
      run: |
        git config --global --add safe.directory "$PWD"
        apt-get update -qq && apt-get install -y -qq gh
        umask 077
        printf '%s\n' "$KEY" >"$RUNNER_TEMP/key"
        ssh-keygen -y -P '' -f "$RUNNER_TEMP/key" >"$RUNNER_TEMP/key.pub"
    - name: Build
      run: make release RELEASE_KEY="$RUNNER_TEMP/key"
    - name: Publish
      env:
        GH_TOKEN: ${{ github.token }}
      run: |
        case $GITHUB_REF_NAME in *-*) pre=true ;; *) pre=false ;; esac
        gh release create "$GITHUB_REF_NAME" --prerelease="$pre" --notes-file CHANGELOG.md dist/*

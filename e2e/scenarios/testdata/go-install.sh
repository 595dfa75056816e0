# Replaces muster by one from `go install`, and runs it outside of the source tree: MIRROR.
git init -q --bare --initial-branch main "$WORK/repository"
# The commit has the checksums of the mirror's files, and the mirror loses its own.
find "$1" -name '*sha256*' -delete
sums=$(cd "$1" && find dl.k8s.io github.com -type f | xargs sha256sum | git -C "$OLDPWD" hash-object -w --stdin)
commit=$(
  export GIT_INDEX_FILE=$WORK/index
  git read-tree HEAD
  git update-index --cacheinfo "100644,$sums,internal/bundle/build/releases.sha256"
  git -c user.name=test -c user.email=test@example.org commit-tree -m checksums "$(git write-tree)"
)
git push -q "$WORK/repository" "$commit:refs/heads/main"
export GOPRIVATE=github.com/muster-project GOCACHE=$(go env GOCACHE) GOENV=$(go env GOENV)
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file://$WORK/repository.insteadOf GIT_CONFIG_VALUE_0=https://github.com/muster-project/muster
cd "$WORK"
GOBIN=$WORK GOGC=400 CGO_ENABLED=0 go install -trimpath -gcflags=all=-dwarf=false -tags grpcnotrace "github.com/muster-project/muster/cmd/muster@$commit"

mkdir path
ln -s "$(command -v go)" "$(command -v git)" path
export MUSTER_MIRROR=$1 MUSTER_BUNDLE= XDG_CACHE_HOME=$WORK/cache XDG_CONFIG_HOME=$WORK/config KUBECONFIG=$WORK/kubeconfig
PATH=$WORK/path ./muster init --file muster.yaml
[ "$(./muster bundle list | grep -c -e agnhost -e muster-pools)" = 0 ]
./muster sample --file muster.yaml
[ "$(./muster bundle list | grep -c 'release of')" = 8 ]

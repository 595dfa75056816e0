# Replaces muster by one from `go install`, and runs it outside of the source tree: MIRROR.
git init -q --bare --initial-branch main "$WORK/repository"
git push -q "$WORK/repository" HEAD:refs/heads/main
commit=$(git rev-parse HEAD)
export GOPRIVATE=github.com/muster-project GOCACHE=$(go env GOCACHE) GOENV=$(go env GOENV)
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file://$WORK/repository.insteadOf GIT_CONFIG_VALUE_0=https://github.com/muster-project/muster
cd "$WORK"
GOBIN=$WORK go install -trimpath "github.com/muster-project/muster/cmd/muster@$commit"

mkdir path
ln -s "$(command -v go)" "$(command -v git)" path
export MUSTER_MIRROR=$1 MUSTER_BUNDLE= XDG_CACHE_HOME=$WORK/cache XDG_CONFIG_HOME=$WORK/config KUBECONFIG=$WORK/kubeconfig
PATH=$WORK/path ./muster init --file muster.yaml
./muster sample --file muster.yaml
[ "$(./muster bundle list | grep -c 'release of')" = 8 ]

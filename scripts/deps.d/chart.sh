# shellcheck shell=bash
# The tools of make chart. Sourced by scripts/deps.

helm_version=v3.22.2

# Building Helm takes about three minutes on two cores. The Kubernetes schemas come
# from a test file in one of its dependencies.
install_chart() {
  local bin=$tools/bin/helm schemas=$tools/kubernetes.json module=k8s.io/kube-openapi
  have go || die 'go is missing: see https://go.dev/doc/install'
  if ! built "$bin" helm.sh/helm/v3 "$helm_version"; then
    say "building helm $helm_version"
    GOFLAGS=-trimpath GOBIN=$tools/bin go install "helm.sh/helm/v3/cmd/helm@$helm_version"
    rm -f "$schemas"
  fi
  [ ! -e "$schemas" ] || return 0
  module+=@$(go version -m "$bin" | awk -v "module=$module" '$2 == module { print $3 }')
  (cd / && GOFLAGS='' go mod download "$module")
  install -m 644 "$(go env GOMODCACHE)/$module/pkg/schemaconv/testdata/swagger.json" "$schemas"
}

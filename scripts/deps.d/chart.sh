# shellcheck shell=bash
# The tools of the chart's tests: Helm and a Kubernetes control plane from conda-forge (700 MB). Sourced by scripts/deps.

chart_packages=(kubernetes-helm=4.2.0 kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16)

install_chart() {
  local prefix=$tools/kubernetes
  [ "$(cat "$prefix/installed" 2>/dev/null)" != "${chart_packages[*]}" ] || return 0
  have micromamba || die 'micromamba is missing: the chart tests take Helm, Kubernetes and etcd from conda-forge. See https://mamba.readthedocs.io'
  say "installing ${chart_packages[*]}"
  rm -rf "$prefix"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "${chart_packages[@]}" >/dev/null
  "$prefix/bin/kube-apiserver" --version >/dev/null || die 'kube-apiserver does not start'
  echo "${chart_packages[*]}" >"$prefix/installed"
}

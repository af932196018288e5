#!/usr/bin/env bash
# Builds the Linux archive and the Debian package, which need neither npm nor a network. deploy/release.sh runs it.
# Usage: deploy/linux/build.sh PACKAGE.tgz DIRECTORY
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
. "$here/../lib.sh"

package=$(realpath "$1")
target=$(realpath "$2")
version=$(cd "$root" && node -p 'require("./package.json").version')
node=$(node -p process.execPath)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
umask 022
folder=$scratch/pollux-$version
installed=$folder/lib/node_modules/pollux

add_node() {
  local libraries licence
  libraries=$(ldd "$node" | grep -vE 'linux-vdso|ld-linux|lib(c|m|dl|rt|pthread|stdc\+\+|gcc_s)\.so' || true)
  [ -z "$libraries" ] || fail "$node needs libraries that other hosts lack. Build with a Node.js from nodejs.org:"$'\n'"$libraries"
  [ "$(node -p 'parseInt(process.versions.node)')" -ge 22 ] || say "warning: Node.js $(node --version) has reached its end of life, so do not publish these files"
  install -D "$node" "$folder/lib/node"
  for licence in "$(dirname "$node")"/../{LICENSE,share/doc/nodejs/LICENSE}; do
    if [ -e "$licence" ]; then install -m 644 "$licence" "$folder/LICENSE.node"; fi
  done
  [ -e "$folder/LICENSE.node" ] || fail "the licence of $node was not found"
}

# The optional libraries become dependencies, at the versions that the tests have run with. Their install scripts only compile
# what the packages also bring ready. The libraries that are bundled into the console are added for their licences and for the bill.
add_libraries() {
  cd "$installed"
  cp "$root/package-lock.json" .
  node --eval '
    const { devDependencies, peerDependencies, peerDependenciesMeta, scripts, ...rest } = require("./package.json");
    const bundled = ["preact", "@preact/signals", "uplot"];
    for (const name of [...Object.keys(peerDependencies), ...bundled]) rest.dependencies[name] = devDependencies[name];
    require("node:fs").writeFileSync("package.json", JSON.stringify(rest, null, 2));'
  npm install --ignore-scripts --no-audit --no-fund --loglevel=error >&2
  npm sbom --sbom-format cyclonedx --sbom-type application >"$scratch/libraries.json"
  # These files name the registry of the machine that has built the release.
  rm package-lock.json node_modules/.package-lock.json
}

write_bill_of_materials() {
  node --eval '
    const bill = require(process.argv[1]);
    const { node: version } = process.versions;
    for (const component of bill.components)
      component.externalReferences = component.externalReferences.filter(({ type }) => type !== "distribution");
    bill.components.push({ type: "platform", name: "node", version, purl: `pkg:generic/node@${version}`, licenses: [{ license: { id: "MIT" } }] });
    console.log(JSON.stringify(bill, null, 2));' "$scratch/libraries.json" >"$folder/sbom.cdx.json"
}

build_archive() {
  mkdir -p "$installed"
  tar -xzf "$package" -C "$installed" --strip-components=1
  add_node
  add_libraries
  write_bill_of_materials
  install -D "$here/pollux" "$folder/bin/pollux"
  ln -s lib/node_modules/pollux/{LICENSE,README.md,docs,deploy} "$folder"
  tar -C "$scratch" --owner=0 --group=0 --numeric-owner -czf "$target/pollux-$version-linux-$(node -p process.arch).tar.gz" "pollux-$version"
}

build_debian_package() {
  local tree=$scratch/debian architecture
  architecture=$(dpkg --print-architecture)
  mkdir -p "$tree"/{DEBIAN,usr/{bin,lib/pollux,lib/systemd/system,share/doc/pollux}}
  mv "$folder" "$tree/usr/lib/pollux/packaged"
  ln -s ../lib/pollux/current/bin/pollux "$tree/usr/bin/pollux"
  ln -s ../../../lib/pollux/packaged/docs "$tree/usr/share/doc/pollux/manual"
  cat "$tree"/usr/lib/pollux/packaged/LICENSE{,.node} >"$tree/usr/share/doc/pollux/copyright"
  # The unit's opening comment is about installing it by hand.
  sed -n '/^\[Unit\]/,$ { s|/usr/local/bin/pollux|/usr/bin/pollux|; p }' "$root/deploy/pollux.service" >"$tree/usr/lib/systemd/system/pollux.service"
  install "$here"/{postinst,prerm,postrm} "$tree/DEBIAN"
  cat >"$tree/DEBIAN/control" <<END
Package: pollux
Version: $version
Architecture: $architecture
Maintainer: The pollux authors
Installed-Size: $(du -sk "$tree" | cut -f1)
Depends: libc6 (>= 2.28), libstdc++6, passwd
Section: admin
Priority: optional
Description: name server and failover control plane for two datacentres
 A node and the command line of pollux, with a Node.js of their own.
END
  dpkg-deb --root-owner-group -Zgzip --build "$tree" "$target/pollux_${version}_$architecture.deb" >&2
}

build_archive
build_debian_package

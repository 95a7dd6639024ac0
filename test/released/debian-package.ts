// Assembles the Debian package of a release. The release's debian.tar.xz contains everything that
// surrounds the program: the control files, maintainer scripts, systemd units and configuration.
import { join } from 'node:path'
import { nodeProgram } from '../../deploy/package/tree.ts'
import { runOk } from '../lab/run.ts'
import { releaseFile } from './releases.ts'

const ASSEMBLE = `stage=$0.stage
lib=$stage/usr/lib/skein
rm -rf "$stage"
mkdir -p "$lib/bin"
tar -xf "$1" -C "$stage"
tar -xf "$2" -C "$lib"
cp "$3" "$lib/bin/node"
dpkg-deb --root-owner-group -Znone --build "$stage" "$0"
rm -r "$stage"`

const SPLIT = `stage=$(mktemp -d)
trap 'rm -r "$stage"' EXIT
dpkg-deb -R "$0" "$stage"
tar -cJf "$1/program.tar.xz" -C "$stage/usr/lib/skein" dist deploy/skein deploy/firewall package.json
tar -cJf "$1/debian.tar.xz" -C "$stage" DEBIAN etc lib usr/bin`

/** Writes the two archives from which releasedPackage() assembles the package `file` to `dir`. */
export async function recordPackage(file: string, dir: string): Promise<void> {
  await runOk(['sh', '-ec', SPLIT, file, dir], { timeoutMs: 300_000 })
}

/** @returns the path of the package, which is written to `dir` */
export async function releasedPackage(release: string, dir: string): Promise<string> {
  const file = join(dir, `skein_${release}.deb`)
  const parts = ['debian.tar.xz', 'program.tar.xz'].map(name => releaseFile(release, name))
  await runOk(['sh', '-ec', ASSEMBLE, file, ...parts, nodeProgram()], { timeoutMs: 300_000 })
  return file
}

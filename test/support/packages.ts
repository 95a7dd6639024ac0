// Builds the release packages once and caches them for all test files.
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { type Architecture, ownArchitecture } from '../../deploy/package/tree.ts'
import { ensurePackageLists } from '../lab/debian-suite.ts'
import { withInstallLock } from '../lab/install-lock.ts'
import { runOk } from '../lab/run.ts'

const ROOT = resolve(import.meta.dirname, '../..')
const LIMIT_MS = 600_000

/** The manual's command that runs the daemon as a container. */
export const RUN_IMAGE =
  'docker run -d --name skein --restart always --privileged --network host --pid host --cgroupns host -v /run:/run -v /etc/skein:/etc/skein -v /var/lib/skein:/var/lib/skein -v /var/lib/docker/volumes:/var/lib/docker/volumes skein'

/**
 * Returns the directory that contains the packages in every format. SKEIN_TEST_PACKAGES selects an
 * existing output directory of `npm run package`.
 */
export async function builtPackages(architecture = ownArchitecture()): Promise<string> {
  const out = process.env['SKEIN_TEST_PACKAGES'] || (await cachedBuild(architecture))
  return resolve(ROOT, out, architecture === ownArchitecture() ? '' : architecture)
}

async function cachedBuild(architecture: Architecture): Promise<string> {
  const above = join(ROOT, '.build/packages', architecture)
  const sums =
    'find dist deploy package.json -type f | sort | xargs sha1sum | sha1sum | cut -c 1-12'
  const key = (await runOk(['sh', '-ec', `cd ${ROOT}; ${sums}`])).trim()
  const dir = join(above, key)
  if (existsSync(dir)) return dir
  // The container image is built from Debian packages, which apt downloads.
  await withInstallLock(async () => {
    if (existsSync(dir)) return
    await ensurePackageLists()
    rmSync(above, { recursive: true, force: true })
    mkdirSync(above, { recursive: true })
    const draft = `${dir}.draft`
    const npm = ['npm', '--prefix', ROOT, 'run', '--silent', 'package', '--']
    const options = ['--built', '--fast', '--arch', architecture, '--out', draft]
    await runOk([...npm, ...options], { timeoutMs: LIMIT_MS })
    renameSync(draft, dir)
  })
  return dir
}

/** Extracts a package of any format. For an image, it extracts the files of all layers. */
export async function unpackPackage(file: string, to: string): Promise<void> {
  const options = { timeoutMs: LIMIT_MS }
  mkdirSync(to, { recursive: true })
  // Unlike `dpkg-deb -x`, this keeps an existing link from /lib to /usr/lib.
  const extract = file.endsWith('.deb')
    ? 'dpkg-deb --fsys-tarfile "$0" | tar -x --keep-directory-symlink -C "$1"'
    : 'tar -xf "$0" -C "$1"'
  await runOk(['sh', '-ec', extract, file, to], options)
  if (!file.endsWith('.tar')) return
  const manifest = readFileSync(join(to, 'manifest.json'), 'utf8')
  const [image] = JSON.parse(manifest) as [{ readonly Layers: readonly string[] }]
  for (const layer of image.Layers) await runOk(['tar', '-xf', join(to, layer), '-C', to], options)
}

/**
 * Creates a copy of the Debian package that reports `version` and the build `next`.
 * @param dir the output directory, which receives the unpacked package as `next/` and the package
 * file as `next.deb`
 */
export async function renamedPackage(
  packages: string,
  dir: string,
  version: string,
): Promise<void> {
  const script = `cd "$1"
    dpkg-deb -R "$2"/skein_*.deb next
    sed -i 's/^Version: .*/Version: ${version}/; s/^Skein-Build: .*/Skein-Build: next/' next/DEBIAN/control
    sed -i 's/"version": *".*"/"version": "${version}"/; s/^  "build": .*/  "build": "next"/' next/usr/lib/skein/package.json next/usr/lib/skein/dist/package.json
    dpkg-deb --root-owner-group -Znone --build next next.deb`
  await runOk(['sh', '-ec', script, 'sh', dir, packages], { timeoutMs: LIMIT_MS })
}

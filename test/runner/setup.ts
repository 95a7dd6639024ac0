// Builds and installs everything that the selected test files need before any test starts. This
// way, installation never counts against a test's timeout or changes the machine during a test.
import { execFileSync } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { DEPENDS, RECOMMENDS } from '../../deploy/package/debian.ts'
import { condaPackage, rcloneWithS3 } from '../lab/conda.ts'
import { debianRoot } from '../lab/debian-root.ts'
import { clientBuild, engineBuilds, testedEngines } from '../lab/engine-build.ts'
import { firewallFiles } from '../lab/firewalls.ts'
import { giteaProgram } from '../lab/gitea-program.ts'
import { HAPROXY_VERSIONS, haproxyBinary } from '../lab/haproxy.ts'
import { buildImages } from '../lab/images.ts'
import { ensurePackages, LAB_PACKAGES, type Package } from '../lab/install.ts'
import { PEBBLE_VERSIONS, pebblePrograms } from '../lab/pebble-versions.ts'
import { resticDirectories } from '../lab/restic-versions.ts'
import { installSops } from '../lab/sops.ts'
import { preloadStandIns } from '../lab/stand-ins.ts'
import { guestImage } from '../lab/vm/image.ts'
import { installGenerator } from '../manual/site/build.ts'
import { builtPackages } from '../support/packages.ts'
import { INSTALLS_PACKAGES, nodeFor } from './node.ts'
import { isE2e, ROOT, tierOf } from './tiers.ts'

const BUILD_TIMEOUT_MS = 600_000
/** Inputs of `npm run build`. */
const SOURCES = 'agent cli daemon deploy manager packages proto runtime services web'.split(' ')

/** System packages that tests need, keyed by the path prefix of the tests. */
const PACKAGES: Readonly<Record<string, readonly Package[]>> = {
  'test/agent/network/': ['nftables'],
  'test/agent/volumes/': ['rsync'],
  'test/daemon/api/docker/ecosystem.': ['prometheus'],
  'test/deploy/monitoring.': ['prometheus'],
  'test/manager/certificates/acme/pebble.': ['curl'],
  'test/manager/state/etcd/': ['etcd-server'],
  'test/manual/site/site.': ['chromium-headless-shell'],
  'test/e2e/': [...LAB_PACKAGES, 'restic', 'rsync'],
  'test/e2e/examples/wordpress.': ['chromium', 'libnss3-tools'],
  'test/e2e/git/production.': ['e2fsprogs', 'postgresql'],
  'test/e2e/how-to/deliver.': ['prometheus'],
  'test/e2e/production.': ['e2fsprogs', 'git', 'postgresql'],
  'test/e2e/replays.': ['e2fsprogs', 'git', 'postgresql'],
  'test/e2e/total-loss.': ['postgresql'],
}
/** Additional packages for the end-to-end tests that `npm test` does not run. */
const SLOW_PACKAGES: readonly Package[] = [
  'chromium-headless-shell',
  'docker-registry',
  'etcd-server',
  'faketime',
  'openssh-client',
  'openssh-server',
  'prometheus-alertmanager',
]
const USES_BROWSER = /^test\/web\/.*\.slow\./
const USES_DEBIAN_ROOT = /^test\/e2e\/(install|packages|remote|tutorial)\./
const USES_STAND_INS = /^test\/e2e\/(examples\/|tutorial\.)/
const USES_VIRTUAL_MACHINES = /^test\/e2e\/hosts\./
const USES_HAPROXY = /^test\/((agent|daemon)\/proxy\/|e2e\/(https|console-work))/
const USES_PEBBLE = /^test\/(manager\/certificates\/acme\/pebble|e2e\/(https|tutorial))/
const USES_NTFY = /^test\/e2e\/(alerts|tutorial)/
const USES_GITEA = /^test\/e2e\/(git\/|how-to\/git\.|commands\.)/
const USES_SOPS = /^test\/(cli\/sops\.|e2e\/git\/)/
const USES_S3 = /^test\/(e2e\/total-loss|agent\/volumes\/restic\/s3)\./

/** Runs a package.json script with its output on this terminal. @throws if the script fails */
export function runScript(name: string): void {
  execFileSync('npm', ['run', '--silent', name], {
    cwd: ROOT,
    stdio: 'inherit',
    timeout: BUILD_TIMEOUT_MS,
  })
}

/**
 * Returns whether dist/ is newer than its sources. An unnecessary rebuild would disturb running
 * labs.
 */
export function isBuildCurrent(): boolean {
  const changedMs = (path: string): number =>
    statSync(join(ROOT, path), { throwIfNoEntry: false })?.mtimeMs ?? 0
  // The build writes this file last.
  const builtMs = changedMs('dist/package.json')
  const sources = SOURCES.flatMap(dir =>
    readdirSync(join(ROOT, dir), { recursive: true, encoding: 'utf8' })
      .filter(file => !/(^|\/)(gen|dist|test|node_modules|\.tap)(\/|$)/.test(file))
      .map(file => join(dir, file)),
  )
  return [...sources, 'package.json'].every(file => changedMs(file) <= builtMs)
}

/** @throws {LabError} if an installation fails; the error includes the installer's output */
export async function installFor(
  files: readonly string[],
  log: (line: string) => void,
): Promise<void> {
  const e2e = files.filter(isE2e)
  const packages = Object.entries(PACKAGES).flatMap(([start, names]) =>
    files.some(file => file.startsWith(start)) ? names : [],
  )
  if (e2e.some(file => tierOf(file) !== 'main')) packages.push(...SLOW_PACKAGES)
  if (files.some(file => USES_BROWSER.test(file))) packages.push('chromium-headless-shell')
  await ensurePackages([...new Set(packages)], log)
  if (files.some(file => file.startsWith('test/agent/volumes/restic/')))
    await resticDirectories(log)
  if (files.some(file => USES_PEBBLE.test(file)))
    for (const version of PEBBLE_VERSIONS) await pebblePrograms(version, log)
  if (files.some(file => USES_HAPROXY.test(file)))
    for (const version of HAPROXY_VERSIONS) await haproxyBinary(version, log)
  if (files.includes('test/manual/site/site.slow.test.ts')) installGenerator(log)
  for (const file of files) nodeFor(file)
  if (files.some(file => USES_SOPS.test(file))) await installSops(log)
  if (files.some(file => USES_S3.test(file))) await rcloneWithS3(log)
  if (files.some(file => USES_NTFY.test(file))) await condaPackage('ntfy', log)
  if (files.some(file => USES_GITEA.test(file))) await giteaProgram(log)
  if (e2e.length === 0) return
  // Some test files use a mix of engine versions, regardless of the version under test.
  await engineBuilds([...testedEngines(), '20', '28'], log)
  await clientBuild(log)
  if (e2e.some(file => USES_DEBIAN_ROOT.test(file)))
    await debianRoot([...DEPENDS, ...RECOMMENDS], log)
  if (e2e.some(file => INSTALLS_PACKAGES.test(file))) await builtPackages()
  if (e2e.some(file => USES_STAND_INS.test(file))) await preloadStandIns(testedEngines(), log)
  if (e2e.some(file => USES_VIRTUAL_MACHINES.test(file))) await guestImage(log)
  if (e2e.includes('test/e2e/firewall.test.ts')) await firewallFiles(log)
  await buildImages(log)
}

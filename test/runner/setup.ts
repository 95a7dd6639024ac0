// Installs everything that the selected test files need before any test starts. This way,
// installation never counts against a test's timeout or changes the machine during a test.
import { DEPENDS, RECOMMENDS } from '../../deploy/package/debian.ts'
import { ALL_ARCHITECTURES } from '../../deploy/package/tree.ts'
import { condaPackage, rcloneWithS3 } from '../lab/conda.ts'
import { DEBIAN_13, debianRoot } from '../lab/debian-root.ts'
import { emulatorFiles } from '../lab/emulated.ts'
import { clientBuild, clientDirectory, engineBuilds, testedEngines } from '../lab/engine-build.ts'
import { firewallFiles } from '../lab/firewalls.ts'
import { giteaProgram } from '../lab/gitea-program.ts'
import { HAPROXY_VERSIONS, haproxyBinary } from '../lab/haproxy.ts'
import { buildImages } from '../lab/images.ts'
import { ensurePackages, LAB_PACKAGES, type Package } from '../lab/install.ts'
import { PEBBLE_VERSIONS, pebblePrograms } from '../lab/pebble-versions.ts'
import { resticDirectories } from '../lab/restic-versions.ts'
import { installSops } from '../lab/sops.ts'
import {
  CLUSTERED_APPLICATIONS,
  DJANGO_APPLICATION,
  FLASK_APPLICATION,
  POSTGRESQL_UPGRADE,
  preloadStandIns,
} from '../lab/stand-ins.ts'
import { guestImage } from '../lab/vm/image.ts'
import { installGenerator } from '../manual/site/build.ts'
import { builtPackages } from '../support/packages.ts'
import { INSTALLS_PACKAGES, nodeFor } from './node.ts'
import { tierOf } from './tiers.ts'

type Log = (line: string) => void

export interface TestDependency {
  /** Matches the paths of the files that need it. */
  readonly files: RegExp
  /** Debian packages. */
  readonly packages?: readonly Package[]
  /** Downloads or builds programs, after the packages have been installed. */
  readonly fetch?: (log: Log) => unknown
  /** The program that `fetch` gets from conda-forge. */
  readonly conda?: string
}

const DEPENDENCIES: readonly TestDependency[] = [
  {
    files: /^test\/e2e\/|\.e2e\./,
    packages: [...LAB_PACKAGES, 'openssl', 'restic', 'xz-utils'],
  },
  {
    files: /^test\/e2e\//,
    packages: [
      'chromium-headless-shell',
      'docker-registry',
      'etcd-server',
      'faketime',
      'openssh-server',
      'prometheus',
      'prometheus-alertmanager',
    ],
    fetch: fetchEngines,
  },
  { files: /^test\/daemon\/api\/docker\//, fetch: clientDirectory },
  { files: /^test\/e2e\//, conda: 'Docker Compose', fetch: clientBuild },
  { files: /^test\/daemon\/git\/.*\.slow\./, packages: ['git-lfs', 'patchelf'] },
  { files: /^test\/agent\/network\//, packages: ['nftables'] },
  { files: /^test\/agent\/volumes\//, packages: ['restic', 'rsync'] },
  { files: /^test\/agent\/volumes\/rsync-exit\./, packages: ['gcc', 'libc6-dev'] },
  { files: /\/(docker\/ecosystem|deploy\/monitoring)\./, packages: ['prometheus'] },
  { files: /^test\/manager\/state\/etcd\//, packages: ['etcd-server'] },
  { files: /^test\/(web|manual\/site)\//, packages: ['chromium-headless-shell'] },
  { files: /^test\/manual\/site\//, fetch: installGenerator },
  { files: /^test\/e2e\/examples\/wordpress\./, packages: ['chromium', 'libnss3-tools'] },
  { files: /\/(production|replays|total-loss)\./, packages: ['e2fsprogs', 'postgresql'] },
  { files: /^test\/e2e\/image\./, packages: ['acl', 'e2fsprogs', 'rsync', 'xfsprogs'] },
  { files: /^test\/e2e\/checkpoints\//, packages: ['e2fsprogs', 'postgresql', 'xfsprogs'] },
  { files: /^test\/agent\/volumes\/restic\//, conda: 'restic', fetch: resticDirectories },
  { files: /^test\/(cli\/sops\.|e2e\/git\/)/, conda: 'sops', fetch: installSops },
  {
    files: /\/(total-loss|console-nodes|tutorial|restic\/(s3|password))\./,
    conda: 'rclone',
    fetch: rcloneWithS3,
  },
  {
    files: /^test\/e2e\/alerts/,
    conda: 'ntfy',
    fetch: log => condaPackage('ntfy', log),
  },
  {
    files: /^test\/e2e\/network\/advertised\./,
    conda: 'SeaweedFS',
    fetch: log => condaPackage('seaweedfs', log),
  },
  {
    files: /^test\/e2e\/(git\/|how-to\/(git|staging)\.|commands\.)/,
    conda: 'Gitea',
    fetch: giteaProgram,
  },
  {
    files: /\/(acme\/pebble|e2e\/(https|tutorial))/,
    packages: ['curl'],
    fetch: async log => {
      for (const version of PEBBLE_VERSIONS) await pebblePrograms(version, log)
    },
  },
  {
    files: /^test\/((agent|daemon)\/proxy\/|e2e\/(https|console-work))/,
    fetch: async log => {
      for (const version of HAPROXY_VERSIONS) await haproxyBinary(version, log)
    },
  },
  {
    files: /^test\/e2e\/(install|packages|remote)\./,
    fetch: log => debianRoot([...DEPENDS, ...RECOMMENDS], log),
  },
  {
    files: /^test\/e2e\/(install|tutorial)\./,
    fetch: log => debianRoot([...DEPENDS, ...RECOMMENDS], log, DEBIAN_13),
  },
  { files: /^test\/e2e\/install\./, fetch: log => engineBuilds(['26'], log) },
  { files: INSTALLS_PACKAGES, fetch: () => builtPackages() },
  {
    files: /^test\/deploy\/(artifacts|emulated)\./,
    packages: ['iproute2', 'xz-utils'],
    fetch: async () => {
      for (const architecture of ALL_ARCHITECTURES) await builtPackages(architecture)
    },
  },
  { files: /^test\/deploy\/emulated\./, fetch: emulatorFiles },
  { files: /^test\/deploy\/debian-build\./, packages: ['git', 'mmdebstrap'] },
  {
    files: /^test\/deploy\/workflow\./,
    conda: 'actionlint',
    fetch: log => condaPackage('actionlint', log),
  },
  {
    files: /^test\/e2e\/tutorial\./,
    fetch: log => preloadStandIns(['26'], log, FLASK_APPLICATION),
  },
  {
    files: /^test\/e2e\/examples\//,
    fetch: log => preloadStandIns(testedEngines(), log),
  },
  {
    files: /^test\/e2e\/(clustered\/|how-to\/clustered\.)/,
    fetch: log => preloadStandIns(testedEngines(), log, CLUSTERED_APPLICATIONS),
  },
  {
    files: /^test\/e2e\/how-to\/(one-table|staging|trial)\./,
    fetch: log => preloadStandIns(testedEngines(), log, DJANGO_APPLICATION),
  },
  {
    files: /^test\/e2e\/how-to\/postgresql\./,
    conda: 'PostgreSQL 18',
    fetch: log => preloadStandIns(testedEngines(), log, POSTGRESQL_UPGRADE),
  },
  {
    files: /^test\/e2e\/docker\/tools\./,
    packages: ['python3-docker'],
    conda: 'OpenTofu',
    fetch: async log => {
      for (const name of ['opentofu', 'terraform-provider-docker']) await condaPackage(name, log)
    },
  },
  {
    files: /^test\/(e2e\/how-to\/leave|services\/compose\/standalone)\./,
    conda: 'docker-compose=5',
    fetch: log => condaPackage('docker-compose=5', log),
  },
  { files: /^test\/e2e\/hosts\./, fetch: guestImage },
  { files: /^test\/e2e\/firewall\./, fetch: firewallFiles },
  { files: /^test\/e2e\//, fetch: buildImages },
]

/** Returns what must be installed for the files. Nothing is ever installed for the unit tier. */
export function dependenciesOf(files: readonly string[]): readonly TestDependency[] {
  const others = files.filter(file => tierOf(file) !== 'unit')
  return DEPENDENCIES.filter(dependency => others.some(file => dependency.files.test(file)))
}

/** @throws {LabError} if an installation fails; the error includes the installer's output */
export async function installFor(files: readonly string[], log: Log): Promise<void> {
  const dependencies = dependenciesOf(files)
  await ensurePackages([...new Set(dependencies.flatMap(({ packages = [] }) => packages))], log)
  for (const file of files) nodeFor(file)
  for (const { fetch } of dependencies) await fetch?.(log)
}

async function fetchEngines(log: Log): Promise<void> {
  // Some test files use a mix of engine versions, regardless of the version under test.
  await engineBuilds([...testedEngines(), '20', '28'], log)
}

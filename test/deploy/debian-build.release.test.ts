// Goal: on Debian 13, the manual's command builds the packages with only Node.js and npm added.
// Method: clone the current commit into a temporary overlay of a Debian root, and run the command
// in a chroot that uses this machine's Node.js, npm, name servers and certificate authorities.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { VERSION } from '../../daemon/version.ts'
import { ownArchitecture } from '../../deploy/package/tree.ts'
import { DEBIAN_13, debianRootWith } from '../lab/debian-root.ts'
import { runOk } from '../lab/run.ts'
import { ROOT } from '../runner/tiers.ts'
import { unpackPackage } from '../support/packages.ts'

const LIMIT_MS = 20 * 60_000
const CERTIFICATES = '/etc/ssl/certs/ca-certificates.crt'
/** Runs the script $3 in an overlay in $0 of the root $1, with a clone of the repository $2. */
const IN_CHROOT = `cd "$0"; mkdir upper work root
  mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
  mount -t proc proc root/proc
  git clone --quiet --depth 1 "file://$2" root/skein
  cp -L --parents /etc/hosts /etc/resolv.conf ${CERTIFICATES} root
  cp -L ${process.execPath} root/usr/local/bin/node
  mkdir -p root/usr/local/lib/node_modules
  cp -a "$(npm root -g)/npm" root/usr/local/lib/node_modules
  ln -s ../lib/node_modules/npm/bin/npm-cli.js root/usr/local/bin/npm
  env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin NODE_EXTRA_CA_CERTS=${CERTIFICATES} \\
    chroot root sh -ec "$3"`
const BUILD = `cd /skein; apt-get update >&2
  npm install >&2
  npm run package -- --fast --arch ${ownArchitecture()} >&2
  npm install -g ./out/skein-*.tgz >&2
  skein --version`

t.test('the packages are built, and the npm package and the image run', async t => {
  const tools = ['ca-certificates', 'libatomic1', 'libstdc++6']
  const root = await debianRootWith(tools, line => t.comment(line), DEBIAN_13)
  const dir = mkdtempSync(join(tmpdir(), 'skein-build-'))
  t.teardown(() => rmSync(dir, { recursive: true }))
  const command = ['unshare', '--mount', 'sh', '-ec', IN_CHROOT, dir, root, ROOT, BUILD]
  t.equal(await runOk(command, { timeoutMs: LIMIT_MS, title: 'the build' }), `${VERSION}\n`)

  // The image's tools come from the Debian release on which it is built.
  const image = join(dir, 'image')
  const file = `upper/skein/out/skein-${VERSION}-image-${ownArchitecture()}.tar`
  await unpackPackage(join(dir, file), image)
  const script = 'skein --version; haproxy -v; nft -v; ip -V; restic version; readlink /var/run'
  const output = await runOk(['chroot', image, 'sh', '-ec', script])
  t.match(output, new RegExp(`^${VERSION}\nHAProxy version 3[^]*\n/run\n$`))
})

// Goal: `upgrade` and `host add` find every problem on every host before they change anything, and
// an upgrade does not restart a manager while another one is unhealthy.
// Method: replace SSH with canned output of the probe script, and record what would be installed.
// test/e2e/remote.release.test.ts runs the scripts themselves.
import { readFileSync } from 'node:fs'
import t from 'tap'
import type { Api } from '../../cli/connection.ts'
import type { CommandContext } from '../../cli/context.ts'
import { prepareHost } from '../../cli/remote/prepare.ts'
import { packagesFor, REQUIREMENTS } from '../../cli/remote/requirements.ts'
import { sshTo } from '../../cli/remote/shell.ts'
import type { InstallSource } from '../../cli/remote/sources.ts'
import { checkHosts } from '../../cli/upgrade/hosts.ts'
import { upgradeNodes } from '../../cli/upgrade/run.ts'
import { DEPENDS } from '../../deploy/package/debian.ts'
import { make } from '../../proto/codec.ts'
import { type Node, NodeState, v1 } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { unusedContext } from '../support/built-commands.ts'

const OWN: InstallSource = { kind: 'directory', path: '/own', architecture: 'amd64', depends: [] }
const HEALTHY = `machine x86_64\nglibc 2.36\nClient:Version: 1.2.0\nServer:Version: 1.2.0
systemd\nactive\nengine\nmanager apt\nfree /usr/local/lib 9000000`

const node = (name: string, init: Partial<Node> = {}, skeinVersion = '1.2.0'): Node => ({
  ...make(v1.Node, {
    id: name,
    description: { hostname: name, skeinVersion },
    status: { state: NodeState.NODE_READY, address: name },
  }),
  ...init,
})

/** @param hosts the probe's output for each SSH destination; `-c` is the local shell */
function contextFor(hosts: Readonly<Record<string, string>>) {
  const changes: string[] = []
  const context: CommandContext = {
    ...unusedContext(),
    version: '1.3.0',
    runProgram: async (_, [target = '']) => {
      const output = hosts[target.replace('root@', '')]
      if (output === undefined) throw new Error('Welcome\nPermission denied (publickey).')
      return output
    },
    showProgram: async (_, args) => void changes.push(args.join(' ')),
  }
  return { context, changes }
}

function check(hosts: Record<string, string>, names: string[], sources = [OWN], self = '') {
  const options = { ssh: 'ssh', sshUser: 'root', sources, self }
  return checkHosts(
    contextFor(hosts).context,
    names.map(name => node(name)),
    options,
  )
}

t.test('the check lists the problems of all hosts together', async t => {
  const hosts = {
    a: `${HEALTHY}\nmissing libatomic.so.1\nmissing ip\nmissing bridge`.replace('9000000', '1024'),
    b: HEALTHY.replace('x86_64', 'aarch64').replace('2.36', '2.9'),
    c: `${HEALTHY}\ndeb\nfree /usr/lib -1`,
    d: `${HEALTHY.replace('active', 'container')}\nmissing nft`,
    e: HEALTHY.replace('active', ''),
    f: `${HEALTHY}\n NodeID: z`,
    g: 'Please log in as the user "admin".',
    fine: HEALTHY,
  }
  const targets = await check(hosts, [...Object.keys(hosts), 'locked'])
  t.strictSame(
    targets.flatMap(({ faults }) => faults),
    [
      'a: /usr/local/lib has 1MiB free, but 512MiB is required',
      'a: missing dependencies: libatomic.so.1, ip, bridge; run: apt install libatomic1 iproute2',
      'b: the host is arm64, but this installation is for amd64; pass --package skein-VERSION-linux-arm64.tar.xz',
      'b: glibc 2.28 or newer is required (found: 2.9)',
      'c: Skein is installed as a Debian package; pass --package skein_VERSION_amd64.deb',
      'c: /usr/lib is read-only',
      'd: Skein runs as a container; load the new image on that host and replace the container',
      'e: skein.service is not active, so the upgrade cannot restart the daemon',
      'f: root@f is another node (z)',
      'g: cannot run commands as root on root@g: Please log in as the user "admin".',
      'locked: cannot run commands as root on root@locked: Permission denied (publickey).',
    ],
  )
})

t.test('each host receives only what it needs', async t => {
  const arm: InstallSource = { ...OWN, kind: 'tarball', path: 'arm', architecture: 'arm64' }
  const deb: InstallSource = { ...OWN, kind: 'deb', path: 'deb' }
  const hosts = {
    a: HEALTHY,
    b: HEALTHY.replace('x86_64', 'aarch64'),
    c: `${HEALTHY}\ndeb`,
    unrestarted: HEALTHY.replace('1.2.0', '1.3.0'),
    done: HEALTHY.replaceAll('1.2.0', '1.3.0'),
  }
  const targets = await check(hosts, Object.keys(hosts), [OWN, arm, deb])
  t.strictSame(
    targets.map(({ source }) => source?.path),
    ['/own', 'arm', 'deb', undefined],
  )
})

t.test('the local shell is used only if this machine is the node', async t => {
  const shellFor = async (local: string) =>
    (await check({ '-c': local, a: HEALTHY }, ['a'], [OWN], 'a'))[0]?.shell.name
  t.equal(await shellFor(`${HEALTHY}\n NodeID: a`), 'this host')
  t.equal(await shellFor(HEALTHY), 'root@a')
})

t.test('host add installs the dependencies, or lists all problems', async t => {
  const fresh = 'machine x86_64\nglibc 2.36\nsystemd\nmissing libatomic.so.1\nmissing conntrack'
  const add = async (output: string, sources = [OWN]) => {
    const { context, changes } = contextFor({ a: output })
    await prepareHost(context, sshTo('ssh', 'a'), sources)
    return changes
  }
  t.match(await add(`${fresh}\nmanager apt`), [
    /^names=\S+libatomic1 conntrack docker.io\S+\n.*apt-get .* install \$names'$/m,
    /own/,
  ])
  t.match(await add(`${fresh}\nmanager dnf\nengine`), [
    /^names=\S+libatomic conntrack-tools\S+\ndnf .* install \$names'$/m,
    /own/,
  ])
  t.match(await add(fresh).catch((error: unknown) => error), {
    why: [/^Docker Engine is not installed/, 'missing dependencies: libatomic.so.1, conntrack'],
  })
  const otherBuild = `${HEALTHY.replace('1.2.0', '1.3.0')}\nClient:Build: other`
  t.match(await add(otherBuild), [/own/])
  t.strictSame(await add(`${otherBuild}\ndeb`), [], 'a package of the same version may stay')
})

t.test('checks the managers again before each of them', async t => {
  const upgrade = async (afterFirst: { leader: string; down?: string }) => {
    const { context, changes } = contextFor({})
    const names = ['m1', 'm2', 'm3']
    const upgraded = () => changes.map(change => /root@(m\d)/.exec(change)?.[1])
    const state = () => (changes.length === 0 ? { leader: 'm3' } : afterFirst)
    const nodes = () =>
      names.map(name => {
        const manager = make(v1.ManagerStatus, { leader: name === state().leader })
        return node(name, { manager }, upgraded().includes(name) ? '1.3.0' : '1.2.0')
      })
    const reportOf = (name: string) =>
      name === state().down ? { error: 'timeout' } : { facts: { lastIndex: 1 } }
    const control = {
      listNodes: async () => ({ nodes: nodes() }),
      listNetworks: async () => ({ networks: [] }),
      getManagerStatus: async () => ({
        managers: names.map(name =>
          make(v1.ManagerReport, { nodeId: name, hostname: name, ...reportOf(name) }),
        ),
      }),
    }
    let nowMs = 0
    const clock: Clock = {
      ...context.clock,
      monotonic: () => nowMs,
      after: (delayMs, fn) => {
        nowMs += delayMs
        return context.clock.after(0, fn)
      },
    }
    const targets = nodes().map(node => ({
      node,
      shell: sshTo('ssh', `root@${node.id}`),
      source: OWN,
      faults: [],
    }))
    const api = { control } as unknown as Api
    const error = await upgradeNodes({ ...context, clock }, api, targets, undefined).catch(
      (e: unknown) => e,
    )
    return { order: upgraded(), error }
  }
  t.strictSame(await upgrade({ leader: 'm2' }), { order: ['m1', 'm3', 'm2'], error: undefined })
  t.match(await upgrade({ leader: 'm2', down: 'm3' }), {
    order: { length: 1 },
    error: { message: /could break quorum/, why: ['manager m3 is unreachable: timeout'] },
  })
})

t.test('the CLI, the Debian package and install.sh require the same packages', async t => {
  const names = Object.keys(REQUIREMENTS)
  // Every Debian system has these, or another awk.
  const essential = ['coreutils', 'findutils', 'grep', 'gzip', 'mawk', 'tar']
  const packages = packagesFor(names, 'apt')
  const others = packages.filter(name => !essential.includes(name))
  t.strictSame(['libc6', ...others].toSorted(), DEPENDS.toSorted())
  const script = readFileSync(new URL('../../deploy/package/install.sh', import.meta.url), 'utf8')
  const lists = [...script.matchAll(/^(?:LIBRARIES|PROGRAMS)='(.*)'$/gm)]
  t.strictSame(
    lists.flatMap(([, list = '']) => list.split(' ')),
    names,
  )
  for (const manager of ['apt', 'dnf'] as const)
    t.match(script, `${manager} install ${packagesFor(names, manager).join(' ')}`)
})

// Goal: secrets and configs are written to their target paths with the correct owner and mode, and
// are removed completely.
// Method: use in-memory payloads and files.
import t from 'tap'
import {
  missingObjects,
  payloadFiles,
  resolvFile,
} from '../../../agent/executor/docker/payloads.ts'
import { engineFileAccess } from '../../../agent/executor/docker/file-access.ts'
import { TaskFiles, referencedFile } from '../../../agent/executor/files.ts'
import { make } from '../../../proto/codec.ts'
import { type Secret, v1 } from '../../../proto/index.ts'
import { MemoryPrivateFiles } from '../../support/memory-private-files.ts'
import { aTask } from '../builders.ts'

const text = (data: Uint8Array | string): string =>
  typeof data === 'string' ? data : Buffer.from(data).toString()

const secrets = new Map<string, Secret>([
  ['s1', make(v1.Secret, { id: 's1', spec: { data: Buffer.from('raw {{.Task.Slot}}') } })],
  [
    's2',
    make(v1.Secret, {
      id: 's2',
      spec: { data: Buffer.from('slot {{.Task.Slot}}'), templating: { name: 'golang' } },
    }),
  ],
])
const objects = {
  secret: (id: string) => secrets.get(id),
  config: () => undefined,
  node: () => make(v1.Node, { id: 'n1' }),
}
const task = aTask({
  spec: {
    container: {
      image: 'a',
      secrets: [
        {
          secretId: 's1',
          secretName: 'one',
          file: { name: 'one', uid: '10', gid: '20', mode: 0o400 },
        },
        { secretId: 's2', secretName: 'two', file: { name: '/etc/two' } },
      ],
      configs: [{ configId: 'gone', configName: 'conf' }],
      dns: { search: ['corp'], options: ['ndots:2'] },
    },
  },
})

t.test('copies payloads, expands templates and reports missing objects', async t => {
  const files = payloadFiles(task, objects).map(file => ({ ...file, data: text(file.data) }))
  t.strictSame(files, [
    { target: '/run/secrets/one', data: 'raw {{.Task.Slot}}', uid: 10, gid: 20, mode: 0o400 },
    { target: '/etc/two', data: 'slot 1', uid: 0, gid: 0, mode: 0o444 },
  ])
  t.strictSame(missingObjects(task, objects), ['config conf'])
})

t.test('a target path cannot escape its directory', async t => {
  const data = new Uint8Array()
  const at = (name: string) =>
    referencedFile(make(v1.SecretReference, { file: { name } }).file, 'n', '/run/secrets', data)
      .target
  t.equal(at('../../etc/shadow'), '/run/secrets/etc/shadow')
  t.equal(at('/a/../../b'), '/b')
  t.equal(at(''), '/run/secrets/n')
  t.throws(
    () => referencedFile(make(v1.SecretReference, { file: { uid: 'root' } }).file, 'n', '/', data),
    /owner root is not a numeric ID/,
  )
})

t.test(
  'stores files in one directory per task and removes the directory with the task',
  async t => {
    const memory = new MemoryPrivateFiles()
    const files = new TaskFiles(memory, '/run/skein/files', '/state/files')
    t.strictSame(
      await files.write('t0', []),
      [],
      'nothing is mounted if there are no files to write',
    )
    t.equal(memory.mounted.size, 0)
    const mounts = await files.write('t1', payloadFiles(task, objects))
    t.strictSame(mounts, [
      { source: '/run/skein/files/t1/0', target: '/run/secrets/one' },
      { source: '/run/skein/files/t1/1', target: '/etc/two' },
    ])
    t.ok(memory.mounted.has('/run/skein/files'))
    t.match(memory.files.get('/run/skein/files/t1/0')?.owner, { uid: 10, gid: 20, mode: 0o400 })
    await files.write('t2', payloadFiles(task, objects))
    await files.keepOnly(new Set(['t2']))
    t.strictSame(await memory.list('/run/skein/files'), ['t2'])
    await files.wipe('t2')
    t.equal(memory.files.size, 0)
    memory.mounted.clear()
    const [resolv] = await files.writeToDisk('t4', [resolvFile('nameserver 10.0.0.1')])
    t.equal(
      resolv?.source,
      '/state/files/t4/0',
      'the file is stored on disk, so it survives a reboot',
    )
    t.equal(memory.mounted.size, 0)
    const [kept, old] = ['/state/files/t4/0', '/run/skein/files/t4/0']
    t.strictSame(
      await Promise.all([kept, old, '/etc/passwd'].map(path => files.isLost(path))),
      [false, true, false],
      'a user’s file is not reported as missing',
    )
    await files.restore(old, resolvFile('nameserver 10.0.0.1'))
    t.notOk(await files.isLost(old))
    t.ok(memory.mounted.has('/run/skein/files'))
    await files.keepOnly(new Set(['t2']))
    t.equal(memory.files.size, 0)
    memory.mount = async () => {
      throw new Error('operation not permitted')
    }
    await t.rejects(
      files.write('t3', payloadFiles(task, objects)),
      /failed to mount a tmpfs for secrets and configs at .*not permitted/,
    )
  },
)

function onEngine(SecurityOptions: readonly string[], DockerRootDir = '/var/lib/docker') {
  const disk = new MemoryPrivateFiles()
  const ran: string[] = []
  const chcon = { code: 0, stdout: '', stderr: 'Operation not supported' }
  const access = engineFileAccess({
    info: async () => ({ SecurityOptions, DockerRootDir }),
    adapter: { inspect: async () => ({ MountLabel: 'u:r:container_file_t:s0:c1,c2' }) as never },
    commands: { run: async argv => (ran.push(argv.join(' ')), chcon) },
  })
  return { disk, ran, chcon, files: new TaskFiles(disk, '/run/f', '/var/f', access) }
}
const owned = { target: '/key', data: 'x', uid: 10, gid: 20, mode: 0o400 }

t.test('with userns-remap, owners are shifted unless the task uses host IDs', async t => {
  const { disk, files } = onEngine(['name=userns'], '/var/lib/docker/1000.2000')
  const owners = (): string[] =>
    [...disk.files.values()].map(({ owner }) => `${owner.uid}:${owner.gid}`)
  const both = [owned, { ...owned, target: '/live', isLive: true }]
  await files.write('t1', both)
  await files.refresh('t1', both)
  await files.write('t2', [owned], [], 'host')
  t.strictSame(owners(), ['1010:2020', '1010:2020', '10:20'])
  await t.rejects(
    onEngine(['name=userns']).files.write('t1', both),
    /does not end with the remapped/,
  )
})

t.test("with SELinux, mounted files get the container's label", async t => {
  const { ran, chcon, files } = onEngine(['name=seccomp,profile=builtin', 'name=selinux'])
  const mounts = await files.write('t1', [owned, resolvFile('nameserver 10.0.0.1')])
  await files.grant('c1', mounts)
  t.strictSame(ran, ['chcon -R -P -h -- u:r:container_file_t:s0:c1,c2 /run/f/t1/0 /run/f/t1/1'])
  chcon.code = 1
  await t.rejects(files.grant('c1', mounts), /SELinux label .*: Operation not supported/)
  const plain = onEngine(['name=apparmor'])
  await plain.files.grant('c1', mounts)
  t.strictSame(plain.ran, [])
})

t.test('with SELinux, shared files get a label without categories', async t => {
  const [labelling, plain] = [onEngine(['name=selinux']), onEngine([])]
  for (const { files } of [labelling, plain]) await files.share('/kept')
  t.strictSame(labelling.ran, ['chcon -R -P -h -- system_u:object_r:container_file_t:s0 /kept'])
  t.strictSame(plain.ran, [])
})

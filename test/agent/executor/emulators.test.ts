// Goal: a node reports the architectures that it emulates, and rejects images that it cannot run.
// Method: read the binfmt_misc entries that QEMU and Rosetta register from an in-memory directory.
import t from 'tap'
import { requireRunnable } from '../../../agent/executor/docker/prepare-steps.ts'
import { findEmulators } from '../../../agent/executor/emulators.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { parsePlatform } from '../../../services/image/platform.ts'

const entry = (magic: string, state = 'enabled'): string =>
  `${state}\ninterpreter /usr/bin/x\nflags: POCF\noffset 0\nmagic ${magic}\nmask ff\n`
const ENTRIES = {
  'qemu-aarch64': entry('7f454c460201010000000000000000000200b700'),
  'qemu-s390x': entry('7f454c4602020100000000000000000000020016'),
  'qemu-arm': entry('7f454c4601010100000000000000000002002800', 'disabled'),
  rosetta: entry('7f454c4602010100000000000000000002003e00'),
  'python3.13': entry('f30d0d0a'),
}

function found(files: Readonly<Record<string, string>>) {
  return findEmulators({
    list: async () => Object.keys(files),
    read: async path => Buffer.from(files[path.split('/').at(-1) ?? ''] ?? ''),
  })
}

t.test('reads the architectures from the ELF headers of enabled entries', async t => {
  t.same(await found({ ...ENTRIES, status: 'enabled\n' }), {
    architectures: ['amd64', 'arm64', 's390x'],
  })
  t.same(await found({ ...ENTRIES, status: 'disabled\n' }), { architectures: [] })
  t.equal(await found({}), null, 'binfmt_misc is not mounted')
})

t.test('a foreign image is rejected if the node is known to have no emulator', async t => {
  const image = { reference: 'app', id: 'x', platform: parsePlatform('linux/arm64') }
  const check = (emulation: { architectures: string[] } | null) => () =>
    requireRunnable(
      image,
      make(v1.ContainerSpec, { image: 'app' }),
      make(v1.NodeDescription, { platform: { os: 'linux', architecture: 'x86_64' }, emulation }),
    )
  t.throws(check({ architectures: [] }), /is for linux.arm64, but this node is linux.amd64/)
  t.doesNotThrow(check({ architectures: ['arm64'] }))
  t.doesNotThrow(check(null))
})

// Finds the architectures that the kernel can run through an emulator such as QEMU or Rosetta.
// @see https://docs.kernel.org/admin-guide/binfmt-misc.html
import type { Emulation } from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import type { Fs } from '../../runtime/fs.ts'

const DIRECTORY = '/proc/sys/fs/binfmt_misc'

/** Image architectures by ELF class (1: 32-bit, 2: 64-bit), byte order and machine number. */
const ARCHITECTURES: Readonly<Record<string, string>> = {
  '1 le 3': '386',
  '2 le 62': 'amd64',
  '1 le 40': 'arm',
  '2 le 183': 'arm64',
  '2 le 243': 'riscv64',
  '2 le 21': 'ppc64le',
  '2 be 21': 'ppc64',
  '2 be 22': 's390x',
  '2 le 258': 'loong64',
  '2 le 8': 'mips64le',
  '2 be 8': 'mips64',
}

/** @returns null if binfmt_misc is not mounted, because emulators may still be registered */
export async function findEmulators(fs: Pick<Fs, 'list' | 'read'>): Promise<Emulation | null> {
  const read = async (name: string): Promise<string> =>
    decodeUtf8(await fs.read(`${DIRECTORY}/${name}`).catch(() => undefined))
  const status = await read('status')
  if (status === '') return null
  const names = status.startsWith('enabled') ? await fs.list(DIRECTORY).catch(() => []) : []
  const entries = await Promise.all(names.filter(name => name !== 'register').map(read))
  return { architectures: [...new Set(entries.flatMap(architectureOf))].toSorted() }
}

/** Reads the ELF header that an entry matches, because entries can have any name. */
function architectureOf(entry: string): readonly string[] {
  const magic = /^magic (7f454c46[0-9a-f]{32})/m.exec(entry)?.[1]
  if (magic === undefined || !entry.startsWith('enabled')) return []
  const header = Buffer.from(magic, 'hex')
  const machine =
    header[5] === 1 ? `le ${header.readUInt16LE(18)}` : `be ${header.readUInt16BE(18)}`
  const architecture = ARCHITECTURES[`${header[4]} ${machine}`]
  return architecture === undefined ? [] : [architecture]
}

// Lists the files that a container's processes have open, from /proc.
import { constants } from 'node:fs'
import { open, readdir, readFile, readlink, stat } from 'node:fs/promises'

export interface OpenFile {
  /** The path inside the container. */
  readonly path: string
  /** `update` is for reading and writing, and `write` only for writing. */
  readonly access: 'read' | 'write' | 'append' | 'update'
  readonly isLocked: boolean
  /** The first bytes of a file that is open for update, in latin1. */
  readonly header: string
}

export type ListOpenFiles = (
  containerId: string,
  isWanted: (path: string) => boolean,
) => Promise<readonly OpenFile[]>

const HEADER_BYTES = 16
const STDERR = 2

export const systemOpenFiles: ListOpenFiles = async (containerId, isWanted) => {
  const files: (readonly OpenFile[])[] = []
  for (const pid of (await readdir('/proc')).map(Number).filter(Number.isInteger)) {
    const cgroups = await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '')
    if (cgroups.includes(containerId)) files.push(await openFilesOf(pid, isWanted))
  }
  return files.flat()
}

/** Skips the standard streams, deleted files, and files that are closed during the search. */
export async function openFilesOf(
  pid: number,
  isWanted: (path: string) => boolean,
): Promise<readonly OpenFile[]> {
  const files: OpenFile[] = []
  const descriptors = await readdir(`/proc/${pid}/fd`).catch(() => [])
  for (const fd of descriptors.map(Number).filter(each => each > STDERR)) {
    const path = await readlink(`/proc/${pid}/fd/${fd}`).catch(() => '')
    if (!path.startsWith('/') || !isWanted(path)) continue
    const file = await describe(pid, fd, path).catch(() => undefined)
    if (file) files.push(file)
  }
  return files
}

async function describe(pid: number, fd: number, path: string): Promise<OpenFile | undefined> {
  const link = `/proc/${pid}/fd/${fd}`
  const info = await readFile(`/proc/${pid}/fdinfo/${fd}`, 'utf8')
  const facts = await stat(link)
  if (facts.nlink === 0 || !(facts.isFile() || facts.isDirectory())) return undefined
  const access = accessOf(Number.parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? '0', 8))
  const header = access === 'update' ? await headerOf(link) : ''
  return { path, access, isLocked: /^lock:/m.test(info), header }
}

function accessOf(flags: number): OpenFile['access'] {
  if (flags & constants.O_RDWR) return 'update'
  if (!(flags & constants.O_WRONLY)) return 'read'
  return flags & constants.O_APPEND ? 'append' : 'write'
}

async function headerOf(link: string): Promise<string> {
  // The descriptor may have been reused for a pipe in the meantime.
  const file = await open(link, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY)
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(HEADER_BYTES), 0, HEADER_BYTES, 0)
    return buffer.toString('latin1', 0, bytesRead)
  } finally {
    await file.close()
  }
}

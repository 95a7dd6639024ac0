// Finds the IDs under which a container's process will run.
import { pipeline } from 'node:stream/promises'
import tar from 'tar-stream'
import type { Clock } from '../../../runtime/clock.ts'
import { abortAfter } from '../../../runtime/deadline.ts'
import { ignoreCodes, StatusError } from '../../../runtime/errors.ts'
import type { FileOwner } from '../../../runtime/private-files.ts'
import type { ContainerInspectData } from './adapter.ts'
import { type Engine, get } from './engine.ts'

const FILE_MAX_BYTES = 1024 * 1024
const READ_MS = 10_000

/**
 * Resolves the container's USER[:GROUP] with the image's account files, as the engine does.
 * @returns undefined if the user is root, or if a name is not found
 */
export async function containerUser(
  engine: Pick<Engine, 'call' | 'stream'>,
  clock: Clock,
  container: string,
): Promise<Pick<FileOwner, 'uid' | 'gid'> | undefined> {
  const base = `/containers/${encodeURIComponent(container)}`
  const { Config } = await engine.call<ContainerInspectData>(
    get('inspect container', `${base}/json`),
  )
  const [user = '', group = ''] = Config.User.split(':')
  if (['', '0', 'root'].includes(user)) return undefined
  const lookUp = async (path: string, key: string): Promise<readonly string[]> => {
    const text = await abortAfter(clock, READ_MS, async signal =>
      onlyFile(
        await engine.stream(get('read file', `${base}/archive`, { query: { path }, signal })),
      ),
    ).catch(ignoreCodes('NotFound'))
    const rows = (text ?? '').split('\n').map(line => line.split(':'))
    return rows.find(row => row[isId(key) ? 2 : 0] === key) ?? []
  }
  const account = isId(user) && group !== '' ? [] : await lookUp('/etc/passwd', user)
  const [, , uid = user, primary = '0'] = account
  const [, , gid = group || primary] =
    group === '' || isId(group) ? [] : await lookUp('/etc/group', group)
  return isId(uid) && isId(gid) && uid !== '0' ? { uid: Number(uid), gid: Number(gid) } : undefined
}

const isId = (text: string): boolean => /^\d{1,10}$/.test(text)

/** Returns the content of an archive that contains one small file. */
async function onlyFile(archive: NodeJS.ReadableStream): Promise<string> {
  let text = ''
  const extract = tar.extract()
  extract.on('entry', ({ name, size }, content, next) => {
    content.on('error', () => undefined)
    if (text.length + size > FILE_MAX_BYTES)
      return next(new StatusError('ResourceExhausted', `${name} is larger than 1 MiB`))
    content.on('data', chunk => (text += String(chunk))).on('end', next)
  })
  await pipeline(archive, extract)
  return text
}

// Builds the commands for HAProxy's runtime socket. HAProxy reports errors only as text, so each
// command includes the response that indicates success.
import { StatusError } from '../../../../runtime/errors.ts'
import type { HaproxyMap, HaproxyServer } from '../types.ts'

export interface HaproxyCommand {
  /** The command line and its payload, if any. */
  readonly text: string
  /** Identifies the command in messages. It omits values, which may be secret. */
  readonly label: string
  readonly success: RegExp
}

/** A command and its payload must fit into HAProxy's buffer (tune.bufsize - tune.maxrewrite). */
export const MAX_COMMAND_LENGTH = 24_000
/**
 * Printable ASCII without the command separator and the escape character. A leading `#` or `@`
 * would refer to an internal object, and `<<` would start a payload.
 */
const WORD = /^(?![#@])(?!.*(?:[;\\]|<<))[!-~]+$/
/** An empty line would end the payload. */
const PAYLOAD = /^(?:[!-~][ -~]*\n)+$/
const SILENCE = /^$/
const ANYTHING = /^/

/** @throws StatusError if HAProxy could interpret any part of `words` or `payload` as syntax */
function command(
  verb: string,
  words: readonly string[],
  success: RegExp,
  payload?: string,
): HaproxyCommand {
  const line = [verb, ...words].join(' ')
  const text = payload === undefined ? line : `${line} <<\n${payload}`
  const label = [verb, ...words.slice(0, 1)].join(' ')
  const invalid = (problem: string): StatusError =>
    new StatusError(
      'InvalidArgument',
      `cannot send ${JSON.stringify(label)} to HAProxy: ${problem}`,
    )
  if (text.length > MAX_COMMAND_LENGTH)
    throw invalid(`it is ${text.length} bytes long (limit ${MAX_COMMAND_LENGTH})`)
  if (!words.every(word => WORD.test(word)) || (payload !== undefined && !PAYLOAD.test(payload)))
    throw invalid('an argument is empty or contains a character that is not allowed')
  return { text, label, success }
}

export const showInfo = (): HaproxyCommand => command('show info', [], /^Pid: \d+$/m)

export const showServers = (): HaproxyCommand => command('show servers state', [], /^1\n# be_id /)

/** Lists the entries that open requests are tracking. */
export const showTracked = (table: string): HaproxyCommand =>
  command('show table', [table, 'data.conn_cur', 'gt', '0'], /^# table:/)

/** Lists the counters of one or all backends, and of their servers. */
export const showStat = (backend = '-1'): HaproxyCommand =>
  command('show stat', [backend, '6', '-1'], /^# pxname,/)

export const showEntries = (kind: HaproxyMap['kind'], path: string): HaproxyCommand =>
  command(`show ${kind}`, [path], /^$|^0x/)

export function addEntry(
  kind: HaproxyMap['kind'],
  path: string,
  key: string,
  value: string,
): HaproxyCommand {
  return command(`add ${kind}`, kind === 'acl' ? [path, key] : [path, key, value], SILENCE)
}

export const setEntry = (path: string, key: string, value: string): HaproxyCommand =>
  command('set map', [path, key, value], SILENCE)

export function deleteEntry(kind: HaproxyMap['kind'], path: string, key: string): HaproxyCommand {
  // Such a key was added manually. Only a reload removes it.
  if (!WORD.test(key))
    throw new StatusError('FailedPrecondition', `${path} has a key that cannot be deleted`)
  return command(`del ${kind}`, [path, key], SILENCE)
}

/** The server starts in maintenance mode. @param id `backend/server`, as in the commands below */
export function addServer(id: string, { address, port, options }: HaproxyServer): HaproxyCommand {
  const keywords = options.split(' ').filter(word => word !== '')
  return command('add server', [id, `${address}:${port}`, ...keywords], /New server registered/)
}

export const setServerState = (id: string, isReady: boolean): HaproxyCommand =>
  command('set server', [id, 'state', isReady ? 'ready' : 'maint'], SILENCE)

export const setServerAddress = (id: string, { address, port }: HaproxyServer): HaproxyCommand =>
  command('set server', [id, 'addr', address, 'port', String(port)], /changed from|no need to/)

/** Fails while the server has connections. */
export const deleteServer = (id: string): HaproxyCommand =>
  command('del server', [id], /^(Server deleted|No such server)/)

export const showCertificateList = (listPath: string): HaproxyCommand =>
  command('show ssl crt-list', [listPath], /^# /)

export const showCertificate = (path: string): HaproxyCommand =>
  command('show ssl cert', [path], ANYTHING)

/** Creates or replaces a certificate. After a failure, the previous certificate stays in force. */
export function storeCertificate(path: string, pem: string): readonly HaproxyCommand[] {
  return [
    command('new ssl cert', [path], /^New empty certificate store|already exists/),
    command('set ssl cert', [path], /^Transaction (created|updated)/, pem),
    command('commit ssl cert', [path], /^Success!$/m),
    // A failed transaction stays open, and would block all other certificates.
    command('abort ssl cert', [path], ANYTHING),
  ]
}

/** Starts serving a stored certificate for a host name. */
export function listCertificate(listPath: string, path: string, name: string): HaproxyCommand {
  if (!/^(\*\.)?[\w.-]+$/.test(name))
    throw new StatusError('InvalidArgument', `${JSON.stringify(name)} is not a valid host name`)
  return command('add ssl crt-list', [listPath], /^Success!$/m, `${path} ${name}\n`)
}

export const unlistCertificate = (listPath: string, path: string): HaproxyCommand =>
  command('del ssl crt-list', [listPath, path], /deleted in crtlist/)

export const deleteCertificate = (path: string): HaproxyCommand =>
  command('del ssl cert', [path], /deleted!$|doesn't exist/)

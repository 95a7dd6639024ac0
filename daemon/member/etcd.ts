// Reads and validates the options for storing the cluster state in an external etcd. This runs
// before anything is started.
import { decodeUtf8 } from '../../runtime/decode.ts'
import type { EtcdPlacement } from '../../manager/state/etcd/member.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import type { DaemonConfig } from '../options.ts'

const KEY_BYTES = 32

/**
 * Resolves the --etcd-* options. Returns undefined if the managers store the state themselves.
 * @throws StatusError InvalidArgument or NotFound; the message includes the option name
 */
export async function etcdPlacement(
  config: DaemonConfig,
  fs: Pick<Fs, 'read'>,
): Promise<EtcdPlacement | undefined> {
  const { etcdEndpoints, etcdDataKeyFile, etcdUser, etcdPasswordFile } = config
  if (etcdEndpoints === '') {
    if (etcdDataKeyFile === '') return undefined
    throw invalidOption('--etcd-data-key-file', 'requires --etcd-endpoints')
  }
  if (etcdDataKeyFile === '') {
    throw invalidOption(
      '--etcd-endpoints',
      'requires --etcd-data-key-file, because the state in etcd is encrypted with a key that all managers share; generate a key with: head -c 32 /dev/urandom | base64',
    )
  }
  const read = async (option: string, path: string): Promise<Uint8Array | undefined> => {
    if (path === '') return undefined
    const bytes = await fs.read(path)
    if (bytes) return bytes
    throw new StatusError('NotFound', `${option}: file ${path} does not exist`)
  }
  const [caPem, certPem, keyPem, password, keys] = [
    await read('--etcd-ca-file', config.etcdCaFile),
    await read('--etcd-cert-file', config.etcdCertFile),
    await read('--etcd-cert-key-file', config.etcdCertKeyFile),
    await read('--etcd-password-file', etcdPasswordFile),
    await read('--etcd-data-key-file', etcdDataKeyFile),
  ]
  if ((certPem === undefined) !== (keyPem === undefined))
    throw invalidOption('--etcd-cert-file', 'must be set together with --etcd-cert-key-file')
  if ((password === undefined) !== (etcdUser === ''))
    throw invalidOption('--etcd-user', 'must be set together with --etcd-password-file')
  const readPassword = async (): Promise<string> =>
    decodeUtf8(await fs.read(etcdPasswordFile)).trim()
  return {
    endpoints: endpointsOf(etcdEndpoints, caPem !== undefined || certPem !== undefined),
    prefix: prefixOf(config.etcdPrefix),
    dataKeys: dataKeysOf(decodeUtf8(keys), etcdDataKeyFile),
    leaseSeconds: config.etcdLeaseSeconds,
    ...(caPem && { caPem }),
    ...(certPem && { certPem }),
    ...(keyPem && { keyPem }),
    ...(password && { user: etcdUser, password: decodeUtf8(password).trim(), readPassword }),
  }
}

function endpointsOf(list: string, isSecure: boolean): readonly string[] {
  const endpoints = list.split(',').map(text => text.trim().replace(/\/$/, ''))
  for (const endpoint of endpoints) {
    if (!/^https?:\/\/[^/\s]+:\d{1,5}$/.test(endpoint))
      throw invalidOption(
        '--etcd-endpoints',
        `"${endpoint}" is not a valid endpoint (for example https://host:2379)`,
      )
  }
  const secure = endpoints.filter(endpoint => endpoint.startsWith('https:')).length
  if (secure !== 0 && secure !== endpoints.length)
    throw invalidOption('--etcd-endpoints', 'cannot mix http and https endpoints')
  if (isSecure && secure === 0)
    throw invalidOption(
      '--etcd-endpoints',
      'endpoints must use https when a certificate is configured',
    )
  return endpoints
}

function prefixOf(text: string): string {
  if (/^(\/[\w.-]+)+$/.test(text)) return text
  throw invalidOption(
    '--etcd-prefix',
    `"${text}" is not a valid key prefix (for example /skein or /clusters/skein)`,
  )
}

/**
 * Parses one base64 key per line. The first key is used for encryption, and all keys are used for
 * decryption.
 */
function dataKeysOf(text: string, path: string): EtcdPlacement['dataKeys'] {
  const lines = text.split('\n').filter(line => line.trim() !== '')
  const [current, ...former] = lines.map(line => Buffer.from(line, 'base64'))
  if (current && [current, ...former].every(key => key.length === KEY_BYTES))
    return { current, former }
  throw invalidOption(
    '--etcd-data-key-file',
    `${path} must contain one base64-encoded ${KEY_BYTES}-byte key per line; generate a key with: head -c 32 /dev/urandom | base64`,
  )
}

function invalidOption(option: string, message: string): StatusError {
  return new StatusError('InvalidArgument', `${option}: ${message}`)
}

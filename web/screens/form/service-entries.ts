// Converts the rows of the form to the entries of a service spec, and entries to flag values.
import {
  type Mount,
  MountType,
  PathMatch,
  type Port,
  type SecretReference,
  type WebRoute,
} from '../../../proto/index.ts'
import {
  CLIENT_IPS,
  PUBLISH_MODES,
  protocolFromName,
  protocolName,
} from '../../../services/format/ports.ts'
import { MOUNT_TYPES } from '../../../services/kinds/enum-names.ts'
import { normalizeHost, normalizePath, parseAddress } from '../../../services/routes/address.ts'
import { TLS_MODES } from '../../../services/routes/enum-names.ts'
import { type CommandWord, csvOptions } from './command-line.ts'
import type { MountFormRow, PortFormRow, RouteFormRow, SecretFormRow } from './fields.ts'
import { MASK } from '../../../services/format/masking.ts'
import { readPort } from './values.ts'

/** A message for a request. The manager fills in the omitted fields, which the console cannot. */
export const sparse = <T>(fields: Partial<T>): T => fields as T

export function portEntry({ stored, published, target, protocol }: PortFormRow): Port {
  return {
    ...(stored ?? { name: '', mode: 0, hostIp: '', clientIp: 0 }),
    published: readPort(published),
    target: readPort(target),
    protocol: protocolFromName(protocol) ?? 0,
  }
}

export function portFlag(port: Port): string {
  const { published, target, protocol, mode, hostIp, clientIp, name } = port
  if (!mode && !hostIp && !clientIp && !name)
    return `${published ? `${published}:` : ''}${target}${protocol ? `/${protocolName(protocol)}` : ''}`
  return csvOptions([
    ['published', published],
    ['target', target],
    ['protocol', protocol && protocolName(protocol)],
    ['mode', mode && PUBLISH_MODES[mode]],
    ['host_ip', hostIp],
    ['client_ip', clientIp && CLIENT_IPS[clientIp]],
    ['name', name],
  ])
}

/** Reads the address of a route, which can be a URL, and can include the port. */
export function routeAddress(row: RouteFormRow): Pick<WebRoute, 'host' | 'path' | 'port'> {
  const { host, path, port } = parseAddress(row.address)
  return {
    host: normalizeHost(host ?? ''),
    path: normalizePath(path ?? '', row.stored?.match ?? PathMatch.MATCH_SEGMENTS),
    port: port ?? 0,
  }
}

export function routeEntry(row: RouteFormRow): WebRoute {
  const address = routeAddress(row)
  return {
    ...(row.stored ?? sparse<WebRoute>({ match: PathMatch.MATCH_SEGMENTS, redirectHost: '' })),
    ...address,
    port: readPort(row.port) || address.port,
  }
}

export function routeText({ host, path, port }: Pick<WebRoute, 'host' | 'path' | 'port'>): string {
  return `${host}${path === '/' ? '' : path}${port ? `:${port}` : ''}`
}

export function routeFlag(route: Partial<WebRoute> & Parameters<typeof routeText>[0]): CommandWord {
  const { basicAuth, forwardAuth: auth, cors, certificate = [] } = route
  const flag = (show: (value: string) => string): string => {
    const headers = (key: string, all = {}) =>
      Object.entries<string>(all).map(([name, value]) => [key, `${name}:${show(value)}`] as const)
    const options = csvOptions([
      ['exact', route.match === PathMatch.MATCH_EXACT],
      ['h2c', route.h2c],
      ['backend_tls', route.backendTls],
      ['strip_path', route.stripPath],
      ['redirect', route.redirectHost],
      ['tls', certificate.length === 0 && route.tls && TLS_MODES[route.tls]],
      ...certificate.map(({ secretName }) => ['certificate', secretName] as const),
      ['allow_http', route.allowHttp],
      ...(route.allow ?? []).map(cidr => ['allow', cidr] as const),
      ...headers('request_header', route.requestHeaders),
      ...headers('response_header', route.responseHeaders),
      ...(basicAuth?.users ?? []).map(user => ['basic_auth', show(user)] as const),
      ['realm', basicAuth?.realm],
      [
        'forward_auth',
        auth ? `${auth.service}${auth.port ? `:${auth.port}` : ''}${auth.path}` : '',
      ],
      ...(auth?.responseHeaders ?? []).map(name => ['forward_auth_header', name] as const),
      ...(auth?.cookies ?? []).map(name => ['forward_auth_cookie', name] as const),
      ...(cors?.origins ?? []).map(value => ['cors_origin', value] as const),
      ...(cors?.methods ?? []).map(value => ['cors_method', value] as const),
      ...(cors?.headers ?? []).map(value => ['cors_header', value] as const),
      ...(cors?.expose ?? []).map(value => ['cors_expose', value] as const),
      ['cors_credentials', cors?.credentials],
      ['cors_max_age', cors?.maxAgeSeconds ? String(cors.maxAgeSeconds) : ''],
      ['sticky', route.stickyCookie],
    ])
    return [routeText(route), options].filter(Boolean).join(',')
  }
  return { text: flag(value => value), masked: flag(() => MASK) }
}

/** A stored mount keeps its options, unless its new source makes it another type of mount. */
export function mountEntry({ stored, source, target, isReadOnly }: MountFormRow): Mount {
  const type = source.trim().startsWith('/') ? MountType.BIND : MountType.VOLUME
  const isKept = stored && (stored.type === type || stored.source === source.trim())
  return {
    ...(isKept ? stored : sparse<Mount>({ type })),
    source: source.trim(),
    target: target.trim(),
    readOnly: isReadOnly,
  }
}

export function mountFlag(mount: Partial<Mount>): CommandWord {
  const type = MOUNT_TYPES[mount.type ?? 0]
  const pairs = (key: string, all = {}, show = (value: string) => value) =>
    Object.entries<string>(all).map(([name, value]) => [key, `${name}=${show(value)}`] as const)
  const flag = (show: (value: string) => string): string =>
    csvOptions([
      ['type', type],
      ['source', mount.source],
      ['target', mount.target],
      ['readonly', mount.readOnly],
      ['consistency', mount.consistency],
      ['bind-propagation', mount.bindPropagation],
      ['bind-create-src', mount.bindCreateSource || (mount.bindMustExist && 'false')],
      ['bind-recursive', mount.bindNonRecursive && 'disabled'],
      ['bind-recursive', mount.bindReadOnlyNonRecursive && 'writable'],
      ['bind-recursive', mount.bindReadOnlyForceRecursive && 'readonly'],
      [`${type}-locality`, mount.volumeLocality && 'preferred'],
      ['volume-nocopy', mount.volumeNoCopy],
      ['volume-exclusive', mount.volumeExclusive],
      [`${type}-shared`, mount.volumeShared === false ? 'false' : mount.volumeShared === true],
      ['volume-driver', mount.volumeDriver],
      ['volume-subpath', mount.volumeSubpath],
      ...pairs('volume-label', mount.volumeLabels),
      ...pairs('volume-opt', mount.volumeOptions, show),
      ['image-subpath', mount.imageSubpath],
      ['tmpfs-size', mount.tmpfsSizeBytes],
      ['tmpfs-mode', mount.tmpfsMode?.toString(8).replace(/^0$/, '')],
    ])
  return { text: flag(value => value), masked: flag(() => MASK) }
}

const SECRET_FILE = { uid: '0', gid: '0', mode: 0o444, onChange: '', writable: false }

export function secretEntry(
  { stored, name, file }: SecretFormRow,
  ids: ReadonlyMap<string, string>,
): SecretReference {
  return {
    secretId: name === stored?.secretName ? stored.secretId : (ids.get(name) ?? ''),
    secretName: name,
    file: { ...(stored?.file ?? SECRET_FILE), name: file.trim() || name },
  }
}

export function secretFlag({ secretName, file }: SecretReference): string {
  const { name = secretName, uid, gid, mode, onChange } = { ...SECRET_FILE, ...file }
  const options = csvOptions([
    ['target', name !== secretName && name],
    ['uid', uid !== SECRET_FILE.uid && uid],
    ['gid', gid !== SECRET_FILE.gid && gid],
    ['mode', mode !== SECRET_FILE.mode && `0${mode.toString(8)}`],
    ['on-change', onChange],
  ])
  return options === '' ? secretName : `source=${secretName},${options}`
}

// Derives routes from the environment variables of nginx-proxy.
import { make } from '../../../proto/codec.ts'
import { PathMatch, RouteTls, v1, type WebRoute } from '../../../proto/index.ts'
import { listOf } from './sections.ts'

/** The clients that NETWORK_ACCESS=internal admits. */
const PRIVATE_NETWORKS = ['127.0.0.0/8', '10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16']

/** @param env entries in NAME=VALUE form */
export function virtualHostRoutes(env: readonly string[]): readonly WebRoute[] {
  const valueOf = (name: string): string =>
    (env.findLast(entry => entry.startsWith(`${name}=`)) ?? '').slice(name.length + 1).trim()
  const hosts = listOf(valueOf('VIRTUAL_HOST'))
  if (hosts.length === 0) return []
  const path = valueOf('VIRTUAL_PATH') || '/'
  const port = valueOf('VIRTUAL_PORT') || '0'
  const protocol = valueOf('VIRTUAL_PROTO') || 'http'
  const destination = valueOf('VIRTUAL_DEST')
  if (!/^\d{1,5}$/.test(port)) throw new Error('VIRTUAL_PORT is not a port number')
  if ([path, ...hosts].some(text => text.startsWith('~')))
    throw new Error('regular expressions in VIRTUAL_HOST and VIRTUAL_PATH are not supported')
  const closed = !['http', 'https', 'grpc', 'grpcs'].includes(protocol)
    ? `VIRTUAL_PROTO=${protocol} is not supported; route to an HTTP or HTTPS port`
    : !['', '/'].includes(destination)
      ? 'VIRTUAL_DEST is supported only with the value /'
      : ''
  const common = {
    path,
    match: path === '/' ? PathMatch.MATCH_SEGMENTS : PathMatch.MATCH_CHARACTERS,
    port: Number(port),
    h2c: protocol.startsWith('grpc'),
    backendTls: protocol === 'https' || protocol === 'grpcs',
    stripPath: destination === '/' && path !== '/',
    tls: valueOf('HTTPS_METHOD') === 'nohttps' ? RouteTls.TLS_OFF : RouteTls.TLS_AUTO,
    allowHttp: valueOf('HTTPS_METHOD') === 'noredirect',
    allow: valueOf('NETWORK_ACCESS') === 'internal' ? PRIVATE_NETWORKS : [],
    fromLabels: true,
    closed,
  }
  return [...new Set(hosts)].map(host => make(v1.WebRoute, { host, ...common }))
}

// Records Docker API requests in the audit log, including those from the console's shell.
import { BoundedMap } from '../../../runtime/collections.ts'
import { EXEC_CREATE } from '../../../services/permissions/docker-container.ts'
import { canonical } from '../../../services/permissions/docker-field.ts'
import type { HttpResponse } from '../http/response.ts'
import { type DockerApiCall, parseRequestJson } from '../docker/call.ts'
import type { DockerRoute } from '../docker/router.ts'
import { routeRuleOf } from '../rpc/rules.ts'
import type { Audit, AuditCall } from './audit.ts'
import { clipWords } from './entry.ts'

/**
 * Maximum number of cached exec sessions. When an exec is started, the cache supplies the container
 * and command for its audit entry.
 */
const MAX_SESSIONS = 100

type Session = Pick<AuditCall, 'command' | 'name'>

export function auditedRoutes(
  routes: readonly DockerRoute[],
  audit: Audit,
  who: Pick<AuditCall, 'from' | 'via' | 'who'>,
): readonly DockerRoute[] {
  const sessions = new BoundedMap<string, Session>(MAX_SESSIONS)
  const createExec = async (
    route: DockerRoute,
    call: DockerApiCall,
    auditCall: AuditCall,
  ): Promise<HttpResponse> => {
    const chunks: Uint8Array[] = []
    const command = (): readonly string[] => commandOf(Buffer.concat(chunks))
    const copying = call.with({ body: copied(call.source, chunks) })
    const response = await audit.around(
      { ...auditCall, command },
      () => route.handle(copying),
      failureOf,
    )
    const { Id: id } = (('json' in response && response.json) || {}) as { readonly Id?: string }
    if (id !== undefined) sessions.set(id, sessionOf(call.id, clipWords(command())))
    return response
  }
  return routes.map(route => {
    const action = `${route.method} ${route.path}`
    const isRead = isReadRoute(route)
    return {
      ...route,
      handle: call => {
        const object = call.id || QUERY_NAMES.map(name => call.text(name)).find(Boolean) || ''
        const auditCall = { ...who, action, object, isRead }
        if (action === 'POST /containers/{id+}/exec') return createExec(route, call, auditCall)
        if (route.path.endsWith('/port-forward')) {
          const command = (): readonly string[] => ['port-forward', call.text('port').slice(0, 5)]
          return audit.around({ ...auditCall, command }, () => route.handle(call), failureOf)
        }
        const session = route.path.startsWith('/exec/') ? sessions.get(call.id) : undefined
        return audit.around({ ...auditCall, ...session }, () => route.handle(call), failureOf)
      },
    }
  })
}

/** Query parameters that identify the target object of a create, commit, pull or build request. */
const QUERY_NAMES = ['name', 'container', 'fromImage', 't']

function sessionOf(name: string, command: readonly string[]): Session {
  return { name, command: () => command }
}

/** Yields the body and copies it into `chunks`. The consumer enforces the size limit. */
async function* copied(
  source: AsyncIterable<Uint8Array>,
  chunks: Uint8Array[],
): AsyncGenerator<Uint8Array> {
  for await (const chunk of source) {
    chunks.push(chunk)
    yield chunk
  }
}

/**
 * Returns the command of an exec request. Empty if the body is malformed or the request was
 * rejected before its body was read.
 */
function commandOf(body: Buffer): readonly string[] {
  try {
    const exec = canonical(EXEC_CREATE, parseRequestJson(body.toString('utf8')))
    const { Cmd: command } = exec as { readonly Cmd?: unknown }
    return [command ?? []].flat().map(String)
  } catch {
    return []
  }
}

function isReadRoute(route: DockerRoute): boolean {
  const rule = routeRuleOf(route)
  const permission = typeof rule === 'string' ? '' : rule[0]
  const isGet = route.method === 'GET' || route.method === 'HEAD'
  return (
    permission === 'view' || permission === 'logs' || (isGet && ['', 'deploy'].includes(permission))
  )
}

function failureOf({ status }: HttpResponse): string | undefined {
  return status >= 400 ? `HTTP ${status}` : undefined
}

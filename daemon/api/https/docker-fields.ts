// Authorizes a user's Docker API request against its field declarations
// (services/permissions/docker-requests.ts). The declarations determine which host access the
// request needs and which response fields are hidden.
import { isObject } from '../../../runtime/json.ts'
import { requireHostAccess } from '../../../manager/access/require.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { withFingerprints } from '../../../services/docker/images/content.ts'
import {
  hidden,
  hostAccessOf,
  withoutEmptyUndeclared,
  type DockerField,
} from '../../../services/permissions/docker-field.ts'
import {
  type DockerRequest,
  IMAGE_INSPECT,
  SWARM_PATH,
} from '../../../services/permissions/docker-requests.ts'
import { PermissionSet } from '../../../services/permissions/permissions.ts'
import { type DockerApiCall, isTrue } from '../docker/call.ts'
import { requestOf } from '../docker/parse.ts'
import type { DockerRoute } from '../docker/router.ts'
import {
  type DockerAuthContext,
  type DockerAuthResult,
  requestLine,
  mapJson,
} from './docker-targets.ts'
import { JsonList } from '../http/json-slices.ts'

/**
 * Authorizes a request: `target` checks the object that it refers to, and each field is checked
 * against its declaration.
 * @throws StatusError PermissionDenied, or NotFound for an object that the user may not view
 */
export async function authorizeFields(
  route: DockerRoute,
  context: DockerAuthContext,
  target: (context: DockerAuthContext) => Promise<DockerAuthResult>,
): Promise<Required<Omit<DockerAuthResult, 'owner'>>> {
  const { person: user } = context
  // Check against a copy of the permission set. The original set records every permission that is
  // checked, and revoking any recorded permission would terminate the request.
  const permissions = new PermissionSet(user.rights.grants)
  const request = requestOf(route)
  if (!request && !SWARM_PATH.test(route.path))
    throw new StatusError(
      'PermissionDenied',
      `permission denied: no authorization rules are defined for the fields of ${route.path}`,
    )
  const hasHost = permissions.allowsAnyStack('host')
  const scope = { rejectsUnknown: !hasHost, hidesForeign: !permissions.allowsAllStacks('host') }
  const given = (
    request && !hasHost ? withoutUnusedFields(request, context.call) : context.call
  ).with({
    scope,
  })
  const { owner, call = given, narrow } = await target({ ...context, call: given })
  // The owner of a new object is not known yet, so the managers repeat this check when they store
  // the object.
  if (request && (owner !== undefined || !hasHost))
    requireHostAccess(user, hostAccessOfCall(request, call), owner ?? '', requestLine(call))
  const seesSecrets = (): boolean =>
    owner === undefined
      ? permissions.allowsAllStacks('secrets')
      : permissions.allows('secrets', owner)
  return {
    call,
    async narrow(response) {
      const narrowed = narrow ? await narrow(response) : response
      const fields = request?.response
      return fields && !seesSecrets()
        ? mapJson(narrowed, json => hiddenResponse(fields, json))
        : narrowed
    },
  }
}

/** The rows of a long list are processed while they are sent. */
function hiddenResponse(fields: DockerField, json: unknown): unknown {
  if (fields === IMAGE_INSPECT && isObject(json)) return hidden(fields, withFingerprints(json))
  const { each: row } = fields
  return row && json instanceof JsonList
    ? new JsonList([...json], item => hidden(row, item))
    : hidden(fields, json)
}

/**
 * Removes undeclared fields that clients send but do not rely on: empty fields, and the copy of the
 * body that dockerode puts in the query string. These fields must not reach an engine, which might
 * act on them.
 */
function withoutUnusedFields(
  { query: declared, body }: DockerRequest,
  call: DockerApiCall,
): DockerApiCall {
  const json = call.parsed?.body
  const isUsed = ([name, value]: [string, string]): boolean =>
    Object.hasOwn(declared, name) ||
    (isTrue(value) && !(isObject(json) && Object.hasOwn(json, name)))
  const trimmed = call.with({ query: new URLSearchParams([...call.query].filter(isUsed)) })
  return typeof body === 'object' ? trimmed.withJson(withoutEmptyUndeclared(body, json)) : trimmed
}

/**
 * Lists the kinds of host access requested by the query parameters and the body, including by
 * unknown fields.
 */
function hostAccessOfCall({ query, body }: DockerRequest, call: DockerApiCall): readonly string[] {
  const ofQuery = [...call.query].flatMap(([name, value]) => {
    const field = Object.hasOwn(query, name) ? query[name] : undefined
    return field ? hostAccessOf(field, value) : `unknown parameter ${name.slice(0, 100)}`
  })
  return [...(typeof body === 'object' ? hostAccessOf(body, call.parsed?.body) : []), ...ofQuery]
}

// Selects the requests of the access log by address, status and duration.
import type { ReadAccessLogRequest } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { isHostPattern, matchingHosts } from './hosts.ts'
import { parseAddress } from './lookup.ts'
import { isSlowRequest, type LoggedRequest } from './requests.ts'

const MAX_STATUSES = 100

export interface RequestFilter {
  /** Whether a route may have received matching requests. '' stands for no route. */
  mayHave(routeId: string): boolean
  accepts(request: LoggedRequest): boolean
}

/** @throws StatusError InvalidArgument if the address or a status is invalid */
export function requestFilter(
  selection: Pick<ReadAccessLogRequest, 'address' | 'routeId' | 'statuses' | 'slow'>,
): RequestFilter {
  const { address, routeId, statuses, slow } = selection
  // The ID of a route may end with the kind of its match, such as " (exact)".
  if (/ \(\w+\)$/.test(address))
    return requestFilter({ ...selection, address: '', routeId: address })
  const prefixes = statusPrefixes(statuses)
  const { host = '', path = '/' } = address === '' ? {} : parseAddress(address)
  const directory = path.replace(/\/?$/, '/')
  const routeHosts = matchingHosts(host)
  const mayServe = (id: string): boolean =>
    host === '' || id === '' || isHostPattern(host) || routeHosts.includes(id.replace(/[/ ].*/, ''))
  return {
    mayHave: id => (routeId === '' || id === routeId) && mayServe(id),
    accepts: request =>
      (!slow || isSlowRequest(request)) &&
      (prefixes.length === 0 || prefixes.some(each => `${request.status}`.startsWith(each))) &&
      (host === '' || request.host === host || matchingHosts(request.host).includes(host)) &&
      (directory === '/' || `${request.path}/`.startsWith(directory)),
  }
}

function statusPrefixes(statuses: readonly string[]): readonly string[] {
  if (statuses.length > MAX_STATUSES)
    throw new StatusError('InvalidArgument', `specify at most ${MAX_STATUSES} statuses`)
  return statuses.map(status => {
    const text = status.trim().toLowerCase()
    if (/^[1-5](\d\d|xx)$/.test(text)) return text.replace('xx', '')
    throw new StatusError(
      'InvalidArgument',
      `invalid status ${JSON.stringify(status.slice(0, 20))}: expected a code such as 404 or a class such as 5xx`,
    )
  })
}

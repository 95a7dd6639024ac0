// The routes of the base service, which keep a proxy running on every node for the whole run.
import { createHash } from 'node:crypto'
import { until } from '../support/cluster.ts'
import type { HttpClient, HttpReply, HttpRequest } from './clients/http.ts'

export const SITES = { open: 'base.test', staff: 'staff.test', guarded: 'guarded.test' } as const
export const PAGE = 'a page of the soak'
/** A script that starts a web server in the background. */
export const SERVE = `echo ${PAGE} > /www/index.html; httpd -p 80 -h /www`
export const SITE_PASSWORD = 'lovelace'
export const BASIC_AUTH = {
  users: [`ada:{SHA}${createHash('sha1').update(SITE_PASSWORD).digest('base64')}`],
}

/** The service is also its own auth service, and allows every request. */
export function baseRoutes(service: string) {
  return [
    { host: SITES.open, port: 80 },
    { host: SITES.staff, port: 80, basicAuth: BASIC_AUTH },
    { host: SITES.guarded, port: 80, forwardAuth: { service, port: 80, path: '/' } },
  ]
}

export function pageRequest(host: string, password?: string): HttpRequest {
  const login = password ? { authorization: `Basic ${btoa(`ada:${password}`)}` } : {}
  return { method: 'GET', path: '/', headers: { host, ...login } }
}

/** Waits until a route change has reached a proxy. */
export function untilStatus(proxy: HttpClient, host: string, status: number): Promise<HttpReply> {
  const send = (): Promise<HttpReply> => proxy.send(pageRequest(host), status)
  return until(send, 30_000, () =>
    send().then(
      () => `${host} responded too late`,
      (error: Error) => `${host}: ${error.message}`,
    ),
  )
}

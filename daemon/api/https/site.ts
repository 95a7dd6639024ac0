// The HTTPS listener authenticates each caller, then hands the request to a site: the console or
// the Docker API. A site accesses the cluster only through UserCalls.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import type { ServiceName } from '../../../proto/handlers.ts'
import type { Caller, ResponseStream } from '../../../proto/service.ts'
import type { HttpResponse } from '../http/response.ts'
import type { DockerApiCall } from '../docker/call.ts'
import type { Precheck } from './precheck.ts'

/**
 * Handles requests from callers that the listener has authenticated. Only `/` and `/assets/` are
 * also served to anonymous callers (role `none`), so that the login form can be shown. The listener
 * itself handles the login request (POST /api/session), which accepts either `name` and `password`,
 * or the `code` from `https://host:port/#code=…`. The response to GET /api/session includes a
 * `pass`, which is a login code of the same kind for use on the other managers.
 */
export interface ConsoleSite {
  request(request: IncomingMessage, response: ServerResponse, caller: Caller): void
  /** Handles a protocol upgrade. The listener has already rejected cross-origin requests. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer, caller: Caller): void
  /** Stops the site's background work. Called after the listener has closed. */
  close?(): void
}

/**
 * Calls made on behalf of a user. They are authorized, audited, and filtered to what the user may
 * see.
 */
export interface UserCalls {
  readonly precheck: Precheck
  /**
   * Calls a unary skein.v1 method, for example the 'listServices' method of the 'Control' service.
   */
  unary(service: ServiceName, method: string, request: unknown, caller: Caller): Promise<unknown>
  /**
   * Calls a server-streaming skein.v1 method, for example the 'subscribe' method of the 'Logs'
   * service.
   */
  stream(
    service: ServiceName,
    method: string,
    request: unknown,
    outlet: ResponseStream<unknown>,
    caller: Caller,
  ): void
  /** Calls the Docker Engine API, for containers, shells, images and volumes. */
  docker(call: DockerApiCall, caller: Caller): Promise<HttpResponse>
}

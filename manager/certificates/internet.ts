// The requests that a manager sends outside the cluster to obtain certificates. The daemon
// implements them, and the simulation replaces them.

export interface InternetResponse {
  readonly status: number
  /** By lowercase name. */
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

export interface InternetRequest {
  readonly method: 'GET' | 'HEAD' | 'POST'
  readonly url: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  /** The roots that the server's certificate must chain to. If empty, the default roots apply. */
  readonly rootPem: string
  /** Allows an http:// URL, which is requested without a proxy. */
  readonly allowHttp?: boolean
  readonly signal?: AbortSignal
}

/** A plain HTTP request for `path` on `host`, sent to one of the host's addresses. */
export interface HttpProbe {
  readonly address: string
  readonly port: number
  readonly host: string
  readonly path: string
}

/**
 * Every method has a timeout and a response size limit, follows no redirects, and rejects with an
 * error that briefly states the reason.
 */
export interface InternetClient {
  /** Returns a name's IPv4 and IPv6 addresses in DNS, if it has any. Ignores /etc/hosts. */
  resolveHost(name: string): Promise<readonly string[]>
  /** Returns the TXT values of a name that all of its name servers have published. */
  resolveText(name: string): Promise<readonly string[]>
  /** Sends an HTTPS request. Other schemes are rejected, unless the request allows HTTP. */
  request(request: InternetRequest): Promise<InternetResponse>
  probe(probe: HttpProbe): Promise<InternetResponse>
}

// Translates the options of Traefik's `headers` middleware.
import type { CorsPolicy, WebRoute } from '../../../proto/index.ts'
import { failFor } from '../../spec/check.ts'
import { normalizeRoute } from '../normalize.ts'
import { corsMaxAgeOf } from '../syntax.ts'
import { validateCors } from '../validate.ts'
import { isTrue, listOf, type TraefikOptions } from './sections.ts'

/** Options whose value is the value of a response header. */
const VALUES: ReadonlyMap<string, string> = new Map([
  ['customframeoptionsvalue', 'x-frame-options'],
  ['custombrowserxssvalue', 'x-xss-protection'],
  ['contentsecuritypolicy', 'content-security-policy'],
  ['contentsecuritypolicyreportonly', 'content-security-policy-report-only'],
  ['referrerpolicy', 'referrer-policy'],
  ['permissionspolicy', 'permissions-policy'],
  ['featurepolicy', 'feature-policy'],
])
/** Boolean options that add a fixed response header, unless another option sets its value. */
const SWITCHES: ReadonlyMap<string, readonly [string, string]> = new Map([
  ['framedeny', ['x-frame-options', 'DENY']],
  ['browserxssfilter', ['x-xss-protection', '1; mode=block']],
  ['contenttypenosniff', ['x-content-type-options', 'nosniff']],
])
/** Options that are read together with another one, or that concern the redirect to HTTPS. */
const HANDLED =
  /^(sts(includesubdomains|preload)|forcestsheader|ssl\w+(\..*)?|hostsproxyheaders|addvaryheader)$/
const CORS =
  /^accesscontrol(allow(credentials|headers|methods|origin(list)?)|exposeheaders|maxage)$/

/** @throws Error for an option that has no equivalent */
export function withHeaders(route: WebRoute, options: TraefikOptions): WebRoute {
  const request = new Map(Object.entries(route.requestHeaders))
  const response = new Map(Object.entries(route.responseHeaders))
  for (const [option, [name, value]] of SWITCHES)
    if (isTrue(options.get(option))) response.set(name, value)
  for (const [option, value] of options) {
    const [, side, name = VALUES.get(option)] =
      /^custom(request|response)headers\.(.+)$/.exec(option) ?? []
    if (option === 'stsseconds') response.set('strict-transport-security', sts(options))
    // The proxy sets this header itself, from the connection.
    else if (side === 'request' && name === 'x-forwarded-proto') continue
    else if (name !== undefined) (side === 'request' ? request : response).set(name, value)
    else if (!SWITCHES.has(option) && !HANDLED.test(option) && !CORS.test(option))
      throw new Error(`the option headers.${option} is not supported`)
  }
  return {
    ...route,
    cors: [...options.keys()].some(option => CORS.test(option)) ? corsOf(options) : route.cors,
    requestHeaders: Object.fromEntries(request),
    responseHeaders: Object.fromEntries(response),
    allowHttp: route.allowHttp && !isTrue(options.get('sslredirect')),
  }
}

/** Validates the policy here, so that a mistake closes the route instead of failing the deploy. */
function corsOf(options: TraefikOptions): CorsPolicy | null {
  const option = (name: string): string | undefined => options.get(`accesscontrol${name}`)
  const { cors } = normalizeRoute({
    cors: {
      origins: listOf(option('alloworiginlist') ?? option('alloworigin')),
      methods: listOf(option('allowmethods')),
      headers: listOf(option('allowheaders')),
      expose: listOf(option('exposeheaders')),
      credentials: isTrue(option('allowcredentials')),
      maxAgeSeconds: corsMaxAgeOf(option('maxage') || '0'),
    },
  })
  if (cors) validateCors(cors, 'CORS', failFor('headers'))
  return cors
}

function sts(options: TraefikOptions): string {
  const subdomains = isTrue(options.get('stsincludesubdomains')) ? '; includeSubDomains' : ''
  const preload = isTrue(options.get('stspreload')) ? '; preload' : ''
  return `max-age=${options.get('stsseconds')}${subdomains}${preload}`
}

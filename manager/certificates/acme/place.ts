// Places an order exactly once, even if an earlier attempt's response was lost.
import { asList, asObject, asString } from '../../../runtime/json.ts'
import { type AcmeStepContext, type CertificateEdit, signed } from './context.ts'
import { AcmeFailure, isProblem, isRejection } from './failure.ts'
import { renewalIdOf } from './renewal.ts'

const PAGES_MAX = 100
/** The number of orders that are inspected at each end of the list, whose order is unspecified. */
const INSPECTED_MAX = 50

/** @param isFirstAttempt true only if the order has certainly not been sent before */
export async function place(
  context: AcmeStepContext,
  isFirstAttempt: boolean,
): Promise<CertificateEdit> {
  const found = isFirstAttempt ? undefined : await findOpenOrder(context)
  const url = found ?? (await newOrder(context))
  if (url === '') throw new AcmeFailure('rejected', 'the authority returned no URL for the order')
  return stored => ({ ...stored, order: stored.order && { ...stored.order, url } })
}

/** Returns the URL of the order. */
async function newOrder(context: AcmeStepContext): Promise<string> {
  const { client, settings, certificate, signal } = context
  const directory = await client.directory(signal)
  const send = async (replaces?: string): Promise<string> => {
    const identifiers = [{ type: 'dns', value: certificate.id }]
    const payload = { identifiers, profile: settings.profile || undefined, replaces }
    return (await signed(context, directory.newOrder, payload)).location
  }
  const replaces = directory.renewalInfo === '' ? undefined : renewalIdOf(context)
  try {
    return await send(replaces)
  } catch (error) {
    if (replaces === undefined || isProblem(error, 'accountDoesNotExist')) throw error
    // A certificate can be replaced only once, and only by the account that ordered it.
    if (isRejection(error)) return send()
    // An authority that cannot find the certificate may respond with a server error every time.
    // Unlike a rejection, that does not prove that no order was created.
    if (isServerError(error)) return (await findOpenOrder(context)) ?? send()
    throw error
  }
}

/** An overloaded authority, which says when to try again, does not count. */
function isServerError(error: unknown): boolean {
  return error instanceof AcmeFailure && isProblem(error, 'serverInternal') && !error.retryInMs
}

/**
 * Searches the account's orders for an open one for this name. Let's Encrypt has no such list, but
 * responds to a repeated request with the open order.
 */
async function findOpenOrder(context: AcmeStepContext): Promise<string | undefined> {
  const urls = (await listOrders(context).catch(ignoreRejection)) ?? []
  const candidates = [...urls.slice(-INSPECTED_MAX).toReversed(), ...urls.slice(0, INSPECTED_MAX)]
  for (const url of new Set(candidates)) {
    const { json = {} } = (await signed(context, url).catch(ignoreRejection)) ?? {}
    const names = asList(json['identifiers']).map(each => asString(asObject(each)['value']))
    const isOpen = ['pending', 'ready'].includes(asString(json['status']))
    if (isOpen && names.join() === context.certificate.id) return url
  }
  return undefined
}

async function listOrders(context: AcmeStepContext): Promise<readonly string[]> {
  const { client, account, signal } = context
  const { newAccount } = await client.directory(signal)
  // Authorities differ in how the account's own URL is read, but all of them support this lookup.
  const lookup = { onlyReturnExisting: true }
  const found = await client.post({ ...account, url: '' }, newAccount, lookup, signal)
  const urls: string[] = []
  let page = asString(found.json['orders'])
  for (let count = 0; page !== '' && count < PAGES_MAX; count++) {
    const { json, next } = await signed(context, page)
    for (const url of asList(json['orders'])) if (typeof url === 'string') urls.push(url)
    page = next
  }
  return urls
}

function ignoreRejection(error: unknown): undefined {
  if (isRejection(error)) return undefined
  throw error
}

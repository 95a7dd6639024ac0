// Starts a recording webhook receiver and SMTP server on a lab host, usually `lab.client`.
import { join } from 'node:path'
import type { NotificationItem } from '../../../services/alerts/notification.ts'
import { LabError } from '../errors.ts'
import type { Host } from '../host.ts'
import { startProgram } from '../program.ts'
import { waitFor } from '../wait.ts'
import { MAIL_LOGIN, type ReceivedMail, type ReceivedRequest } from './servers.ts'

const START_TIMEOUT_MS = 60_000

/** An item of a webhook's payload, with the time of its arrival and the ID of its message. */
export interface ReceivedAlert extends Omit<NotificationItem, 'sinceMs'> {
  readonly atMs: number
  readonly messageId: string
}

export interface Receiver {
  /** A plain HTTP URL without a path. Any path is accepted. */
  readonly url: string
  /** An smtp:// URL with a login, a sender and a recipient. */
  readonly mailUrl: string
  /** Verifies the certificate that the SMTP server presents after STARTTLS. */
  readonly rootPem: string
  requests(pathPrefix?: string): readonly ReceivedRequest[]
  /** Returns the items that a webhook channel has sent to a path, including those of retries. */
  alerts(path: string): readonly ReceivedAlert[]
  mails(): readonly ReceivedMail[]
  stop(): Promise<void>
}

interface OutputLine {
  readonly ready?: {
    readonly httpPort: number
    readonly smtpPort: number
    readonly rootPem: string
  }
  readonly request?: ReceivedRequest
  readonly mail?: ReceivedMail
}

/** Resolves once the servers listen. The caller must stop them. */
export async function startReceiver(host: Host): Promise<Receiver> {
  const node = [process.execPath, '--conditions=development']
  const main = join(import.meta.dirname, 'receiver-main.ts')
  const program = startProgram(host.command([...node, main, host.address]), {})
  const lines = (): readonly OutputLine[] =>
    (program.output().match(/^\{.*\n/gm) ?? []).map(line => JSON.parse(line) as OutputLine)
  await waitFor(async () => lines().length > 0, START_TIMEOUT_MS, 100)
  const ready = lines()[0]?.ready
  if (!ready) {
    await program.stop()
    throw new LabError(`the alert receiver did not start:\n${program.output()}`)
  }
  const login = `${MAIL_LOGIN.user}:${encodeURIComponent(MAIL_LOGIN.password)}`
  const requests = (prefix = ''): readonly ReceivedRequest[] =>
    lines().flatMap(({ request }) => (request?.path.startsWith(prefix) ? [request] : []))
  return {
    url: `http://${host.address}:${ready.httpPort}`,
    mailUrl: `smtp://${login}@${host.address}:${ready.smtpPort}?from=skein@lab.test&to=ops@lab.test`,
    rootPem: ready.rootPem,
    requests,
    alerts: path =>
      requests(path).flatMap(({ atMs, body }) => {
        const { id, alerts } = JSON.parse(body) as { id: string; alerts: ReceivedAlert[] }
        return alerts.map(alert => ({ ...alert, atMs, messageId: id }))
      }),
    mails: () => lines().flatMap(({ mail }) => mail ?? []),
    stop: () => program.stop(),
  }
}

// Loads certificates into a running HAProxy. HAProxy does not start if any certificate in its files
// is broken, so a certificate that it rejects is left out of the files.
import { join } from 'node:path'
import { memoized } from '../../../runtime/collections.ts'
import { messageOf } from '../../../runtime/errors.ts'
import {
  deleteCertificate,
  type HaproxyCommand,
  listCertificate,
  storeCertificate,
  unlistCertificate,
} from './socket/commands.ts'
import type { HaproxyConnection } from './socket/connection.ts'
import { CERTIFICATE_LIST_FILE, type HaproxyPlan } from './types.ts'

type Certificates = HaproxyPlan['certificates']
type Certificate = NonNullable<ReturnType<Certificates['get']>>

export interface RejectedCertificate {
  readonly name: string
  readonly pem: string
  readonly reason: string
}

export interface CertificateOutcome {
  /** The wanted certificates. If one was rejected, its predecessor is included instead, if any. */
  readonly loaded: Certificates
  /** By file name. */
  readonly rejected: ReadonlyMap<string, RejectedCertificate>
}

const PEM_BLOCK = /-----BEGIN [A-Z\d ]+-----[A-Za-z\d+/=\s]+-----END [A-Z\d ]+-----/g

const normalized = memoized((certificate: Certificate): Certificate => {
  const blocks = certificate.pem.match(PEM_BLOCK) ?? []
  const pem = blocks.map(block => `${block.replace(/\s*\n\s*/g, '\n')}\n`).join('')
  return pem === certificate.pem ? certificate : { ...certificate, pem }
})

/** Removes comments, blank lines and carriage returns, which the socket does not accept. */
export function normalizeCertificates(certificates: Certificates): Certificates {
  return new Map([...certificates].map(([file, it]) => [file, normalized(it)]))
}

/** Adds and replaces certificates. Those that were rejected before are not tried again. */
export async function loadCertificates(
  connection: HaproxyConnection,
  dir: string,
  before: CertificateOutcome,
  wanted: Certificates,
): Promise<CertificateOutcome> {
  const rejected = new Map(
    [...before.rejected].filter(([file, { pem }]) => wanted.get(file)?.pem === pem),
  )
  const changed = [...wanted].filter(
    ([file, { pem }]) =>
      !rejected.has(file) && (pem === '' || before.loaded.get(file)?.pem !== pem),
  )
  const added = changed.filter(([file]) => !before.loaded.has(file))
  const list = join(dir, CERTIFICATE_LIST_FILE)
  await tryEach(connection, changed, rejected, (file, { pem }) =>
    storeCertificate(join(dir, file), pem),
  )
  await tryEach(connection, added, rejected, (file, { name }) => [
    listCertificate(list, join(dir, file), name),
  ])
  const unused = added.filter(([file]) => rejected.has(file))
  await connection.send(unused.map(([file]) => deleteCertificate(join(dir, file))))

  const loaded = new Map(wanted)
  for (const file of rejected.keys()) {
    const previous = before.loaded.get(file)
    if (previous?.pem) loaded.set(file, previous)
    else loaded.delete(file)
  }
  return { loaded, rejected }
}

/** Returns the commands that remove the certificates that are in `before` but not in `after`. */
export function certificateRemovals(
  dir: string,
  before: Certificates,
  after: Certificates,
): readonly HaproxyCommand[] {
  return [...before.keys()]
    .filter(file => !after.has(file))
    .flatMap(file => [
      unlistCertificate(join(dir, CERTIFICATE_LIST_FILE), join(dir, file)),
      deleteCertificate(join(dir, file)),
    ])
}

/** Runs commands for each certificate that has not been rejected, and adds failures to `rejected`. */
async function tryEach(
  connection: HaproxyConnection,
  certificates: readonly (readonly [string, Certificate])[],
  rejected: Map<string, RejectedCertificate>,
  commandsFor: (file: string, certificate: Certificate) => readonly HaproxyCommand[],
): Promise<void> {
  const steps = certificates.flatMap(([file, certificate]) => {
    const reject = (reason: string): void => {
      if (!rejected.has(file)) rejected.set(file, { ...certificate, reason })
    }
    if (certificate.pem === '') reject('it is not in PEM format')
    if (rejected.has(file)) return []
    try {
      return commandsFor(file, certificate).map(command => ({ command, reject }))
    } catch (error) {
      reject(messageOf(error))
      return []
    }
  })
  const responses = await connection.send(steps.map(step => step.command))
  for (const [at, { command, reject }] of steps.entries()) {
    const response = responses[at] ?? ''
    if (!command.success.test(response)) reject(response.replace(/\s+/g, ' ').slice(0, 300))
  }
}

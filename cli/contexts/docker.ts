// Creates and removes the Docker context that matches a Skein context. The Docker CLI does the
// writing, because the format of its context store is not a public interface.
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { splitAddress } from '../../runtime/address.ts'
import { sleep } from '../../runtime/clock.ts'
import { hasCode, ignoreCodes, messageOf } from '../../runtime/errors.ts'
import { writeClientCertificate } from '../client-certificate.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import { presentedChain } from '../server-trust.ts'
import { httpsAddress } from './address.ts'
import { ContextStore, type SavedContext } from './store.ts'

/** A manager checks every 5 s whether its certificate has to be reissued. */
const REISSUE_MS = 15_000
const POLL_MS = 500

/** The description marks the Docker contexts that Skein may replace or remove. */
const descriptionOf = ({ name }: SavedContext): string => `Skein context ${name}`

/**
 * Creates or updates the Docker context `name`, and records it in the Skein context.
 * @throws Failure if Docker is not installed, or has an unrelated context with this name
 */
export async function setUpDockerContext(
  context: CommandContext,
  api: Api,
  saved: SavedContext,
  name: string,
): Promise<void> {
  const store = new ContextStore(context.env)
  const description = (await dockerContexts(context)).get(name)
  if (description !== undefined && description !== descriptionOf(saved))
    throw new Failure(`Docker already has a context named ${name}`, {
      next: ['choose another name with --name'],
    })
  const write = (fields: readonly string[]): Promise<string> =>
    docker(context, [
      description === undefined ? 'create' : 'update',
      `--description=${descriptionOf(saved)}`,
      `--docker=${fields.map(field => `"${field.replaceAll('"', '""')}"`).join(',')}`,
      name,
    ])
  const { login } = saved
  if (login) {
    const certificateId = await withCertificate(context, api, saved, write)
    await store.save({ ...saved, docker: name, login: { ...login, certificateId } })
    if (login.certificateId !== undefined)
      await api.access.removeCredential({ id: login.certificateId }).catch(ignoreCodes('NotFound'))
  } else {
    await write([`host=${api.dockerHost}`])
    await store.save({ ...saved, docker: name })
  }
  if (saved.docker !== name) await removeDockerContext(context, saved)
}

/** Removes the Docker context that was set up for a context. Prints a warning if that fails. */
export async function removeDockerContext(
  context: CommandContext,
  saved: SavedContext,
): Promise<void> {
  if (saved.docker === undefined) return
  try {
    if ((await dockerContexts(context)).get(saved.docker) === descriptionOf(saved))
      await docker(context, ['rm', '--force', saved.docker])
  } catch (error) {
    context.interrupt.throwIfAborted()
    context.stderr.write(
      `Warning: the Docker context ${saved.docker} was not removed: ${messageOf(error)}\n`,
    )
  }
}

/**
 * Issues a client certificate and passes its files to `write`, which copies them.
 * @returns the ID of the certificate
 */
async function withCertificate(
  context: CommandContext,
  api: Api,
  saved: SavedContext,
  write: (fields: readonly string[]) => Promise<unknown>,
): Promise<string> {
  const ca = saved.trust?.ca
  const directory = new ContextStore(context.env).scratch(saved.name)
  const field = (name: string): string => `${name}=${join(directory, `${name}.pem`)}`
  let id: string | undefined
  try {
    id = await writeClientCertificate(context, api, {}, directory)
    await requireValidForAddress(context, httpsAddress(saved.host), ca)
    // With a custom server certificate, the CA that Docker must trust is not the cluster's.
    if (ca !== undefined)
      await context.writePrivateFile(join(directory, 'ca.pem'), Readable.from([Buffer.from(ca)]))
    const files = [...(ca === undefined ? [] : ['ca']), 'cert', 'key']
    await write([`host=${api.dockerHost}`, ...files.map(field)])
    return id
  } catch (error) {
    // Ignore a failure to revoke the certificate, so that the original error is reported.
    if (id !== undefined) await api.access.removeCredential({ id }).catch(() => undefined)
    throw error
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/**
 * Waits until the manager's certificate lists the address. Unlike the skein CLI, Docker always
 * checks that.
 */
async function requireValidForAddress(
  context: CommandContext,
  address: string,
  ca: string | undefined,
): Promise<void> {
  const { clock, interrupt } = context
  const endMs = clock.monotonic() + REISSUE_MS
  for (;;) {
    const { rejection } = await presentedChain(address, { verify: 'hostname', ca }, interrupt)
    if (rejection === undefined) return
    if (clock.monotonic() > endMs)
      throw new Failure(`Docker would reject the certificate of ${address}`, {
        why: [rejection],
        next: [
          `add ${splitAddress(address).host} to api-names in /etc/skein/skein.yml on the managers, and restart their daemons`,
        ],
      })
    await sleep(clock, POLL_MS, interrupt)
  }
}

/** Returns the description of each Docker context, by name. */
async function dockerContexts(context: CommandContext): Promise<ReadonlyMap<string, string>> {
  const listing = await docker(context, ['ls', '--format', '{{.Name}}={{.Description}}'])
  const rows = [...listing.matchAll(/^([^=\n]+)=(.*)$/gm)]
  return new Map(rows.map(([, name = '', description = '']) => [name, description]))
}

async function docker(context: CommandContext, args: readonly string[]): Promise<string> {
  try {
    return await context.runProgram('docker', ['context', ...args], '')
  } catch (cause) {
    if (hasCode(cause, 'NotFound')) throw new Failure('the Docker CLI is not installed', { cause })
    if (!hasCode(cause, 'Internal')) throw cause
    throw new Failure(`the Docker CLI failed: ${cause.message}`, { cause })
  }
}

// A repository that real git serves on the loopback address, over HTTPS and SSH.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { type AddressInfo, type Server, createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { Test } from 'tap'
import type { Changes } from '../../lab/gitea-repository.ts'
import { programPath } from '../../lab/install.ts'
import { serverCertificate } from '../../support/server-certificate.ts'

export const TOKEN = 'token-of-the-repository'
export const certificate = await serverCertificate('127.0.0.1')

export class LocalRepository {
  readonly dir: string

  constructor(dir: string, format: 'sha1' | 'sha256' = 'sha1') {
    this.dir = dir
    mkdirSync(dir)
    this.git('init', '-q', '--initial-branch=main', `--object-format=${format}`)
  }

  git(...args: readonly string[]): string {
    const settings = ['user.name=Test', 'user.email=test@lab.test', 'commit.gpgSign=false']
    const flags = settings.flatMap(setting => ['-c', setting])
    return execFileSync('git', [...flags, ...args], { cwd: this.dir, encoding: 'utf8' }).trim()
  }

  /** @returns the commit's ID */
  commit(message: string, changes: Changes): string {
    for (const [path, content] of Object.entries(changes)) {
      const file = join(this.dir, path)
      rmSync(file, { recursive: true, force: true })
      mkdirSync(dirname(file), { recursive: true })
      if (typeof content === 'string') writeFileSync(file, content)
      else if (content) symlinkSync(content.linkTo, file)
      this.git('add', '--all', '--', path)
    }
    this.git('commit', '-q', '--allow-empty', '-m', message)
    return this.git('rev-parse', 'HEAD')
  }

  /** Serves the smart HTTP protocol to a client that has TOKEN. */
  readonly handle = (request: IncomingMessage, response: ServerResponse): void => {
    const login = Buffer.from(request.headers.authorization?.slice(6) ?? '', 'base64').toString()
    if (!login.endsWith(`:${TOKEN}`))
      return void response.writeHead(401, { 'www-authenticate': 'Basic realm="git"' }).end()
    const { pathname, search } = new URL(request.url ?? '', 'https://server')
    const backend = spawn('git', ['http-backend'], {
      env: {
        PATH: process.env['PATH'],
        GIT_PROJECT_ROOT: dirname(this.dir),
        GIT_HTTP_EXPORT_ALL: '1',
        GIT_PROTOCOL: String(request.headers['git-protocol']),
        REQUEST_METHOD: request.method,
        CONTENT_TYPE: request.headers['content-type'],
        PATH_INFO: pathname,
        QUERY_STRING: search.slice(1),
      },
    })
    request.pipe(backend.stdin.on('error', () => undefined))
    void buffer(backend.stdout).then(reply => {
      const end = reply.indexOf('\r\n\r\n')
      const head = reply.subarray(0, end).toString()
      const status = Number(/^Status: (\d+)/m.exec(head)?.[1] ?? 200)
      response.writeHead(status, { 'content-type': /^Content-Type: (.*)/m.exec(head)?.[1] ?? '' })
      response.end(reply.subarray(end + 4))
    })
  }
}

async function listen(t: Test, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return (server.address() as AddressInfo).port
}

/** @returns the server's origin */
export async function httpsServer(t: Test, handle: RequestListener): Promise<string> {
  const { certificatePem: cert, keyPem: key } = certificate
  return `https://127.0.0.1:${await listen(t, createHttpsServer({ cert, key }, handle))}`
}

/** Runs sshd for each connection. It accepts only `publicKey`, and only runs `command`. */
export async function sshServer(
  t: Test,
  { dir }: LocalRepository,
  publicKey: string,
  command = `git-upload-pack ${dir}`,
): Promise<{ port: number; hostKey: string }> {
  const [key, authorized] = [`${dir}.host-key`, `${dir}.authorized`]
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', '', '-f', key])
  writeFileSync(authorized, `restrict,command="${command}" ${publicKey}\n`)
  mkdirSync('/run/sshd', { recursive: true })
  const settings = [`AuthorizedKeysFile=${authorized}`, 'StrictModes=no', 'UsePAM=yes']
  const args = ['-i', '-f', '/dev/null', '-h', key, ...settings.flatMap(each => ['-o', each])]
  const server = createServer({ pauseOnConnect: true }, socket => {
    spawn(programPath('sshd') ?? 'sshd', args, { stdio: [socket, socket, 'ignore'] })
    socket.destroy()
  })
  return { port: await listen(t, server), hostKey: readFileSync(`${key}.pub`, 'utf8').trim() }
}

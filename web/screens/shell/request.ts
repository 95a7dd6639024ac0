import { shellQuote } from '../../../runtime/text.ts'

export interface ShellRequest {
  /** The engine's container ID. */
  readonly container: string
  /** If set, the shell runs in a new container of this service, and `container` is ignored. */
  readonly service?: string | undefined
  /** `user[:group]`, or an empty string for the container's own user. */
  readonly user: string
  /** The words of the command. If there are none, the manager starts bash or sh. */
  readonly command: readonly string[]
}

export function shellQuery(
  { container, service, user, command }: ShellRequest,
  size: { readonly rows: number; readonly cols: number },
): string {
  const query = new URLSearchParams({
    ...(service === undefined ? { container } : { service }),
    rows: String(size.rows),
    columns: String(size.cols),
  })
  if (user !== '') query.set('user', user)
  for (const word of command) query.append('arg', word)
  return query.toString()
}

export function execCommand({ container, service, user, command }: ShellRequest): string {
  const options = user === '' ? [] : ['--user', user]
  const [program = 'sh', ...args] = command
  const words =
    service === undefined
      ? ['docker', 'exec', '-it', ...options, container.slice(0, 12), program, ...args]
      : ['skein', 'run', '-it', ...options, '--entrypoint', program, service, ...args]
  return words.map(shellQuote).join(' ')
}

import { HIDDEN } from '../permissions/field.ts'

/**
 * Hides the program in a container runtime's error, such as
 * `exec: "/app": stat /app: no such file or directory`.
 */
export function withoutProgram(error: string): string {
  return error.replace(/(?<=\bexec: \\?")(.+?)(\\?": )(?:(stat )\1)?/s, (_, _name, end, stat) =>
    stat ? `${HIDDEN}${end}${stat}${HIDDEN}` : `${HIDDEN}${end}`,
  )
}

// The umask of a container's processes. Older engines accept the field and ignore it.
import { atLeast } from '../docker/api-compat.ts'
import type { ContainerFieldType } from './kind.ts'

export const UMASK_ENGINE = 'Docker Engine 29.8 or later'
const UMASK_API = '1.56'
const UMASK_MAX = 0o777

export const setsUmask = (apiVersion: string): boolean => atLeast(apiVersion, UMASK_API)

export const umask: ContainerFieldType<number> = {
  flag: flag => flag.value(parseUmask),
  compose: value => value.fileMode(),
  docker: (fields, name) => fields.optionalInteger(name),
  check(value, path, fail) {
    if (value < 0 || value > UMASK_MAX) fail(path, 'must be between 0 and 0777')
  },
}

function parseUmask(text: string): number {
  if (!/^0?[0-7]{1,3}$/.test(text)) throw new Error(`"${text}" is not an octal mask such as 0027`)
  return Number.parseInt(text, 8)
}

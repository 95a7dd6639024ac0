import { Option } from 'commander'

/** The flag of the restores that run repeatedly, such as a nightly refresh of staging. */
export function discardOption(): Option {
  return new Option(
    '--discard-replaced',
    'delete the replaced data once the tasks are healthy, instead of keeping it set aside',
  )
}

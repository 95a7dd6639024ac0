import { make } from '../../proto/codec.ts'
import { type Healthcheck, v1 } from '../../proto/index.ts'
import { keys } from '../compose/key-support.ts'
import type { ComposeReader } from '../compose/reader/reader.ts'
import type { JsonFieldReader } from '../docker/fields.ts'
import { nanoseconds, omitEmpty } from '../docker/json.ts'
import { checkAtLeastZero } from '../spec/check.ts'
import type { ContainerFieldType } from './kind.ts'

export const HEALTHCHECK = keys('test interval timeout retries start_period start_interval disable')

/**
 * The health check field type. If the test is empty, the image's health check is used. If a
 * duration is zero, the engine's default is used.
 */
export const healthcheck: ContainerFieldType<Healthcheck> = {
  compose: fromCompose,
  docker: (fields, name) => fields.object(name, fromDocker),
  json: check =>
    omitEmpty({
      Test: check.test,
      Interval: nanoseconds(check.intervalMs),
      Timeout: nanoseconds(check.timeoutMs),
      StartPeriod: nanoseconds(check.startPeriodMs),
      StartInterval: nanoseconds(check.startIntervalMs),
      Retries: check.retries,
    }),
  check(check, path, fail) {
    for (const field of ['intervalMs', 'timeoutMs', 'startPeriodMs', 'startIntervalMs'] as const)
      checkAtLeastZero(check[field], `${path}.${field}`, fail)
    const [kind, ...rest] = check.test
    if (kind === undefined) return
    if (kind !== 'NONE' && kind !== 'CMD' && kind !== 'CMD-SHELL')
      fail(`${path}.test`, 'must start with CMD, CMD-SHELL or NONE')
    if (kind === 'NONE' && rest.length > 0) fail(`${path}.test`, 'NONE does not accept a command')
    if (kind === 'CMD' && rest.length === 0) fail(`${path}.test`, 'CMD requires a command')
    // The engine accepts additional arguments after CMD-SHELL, but the shell ignores them.
    if (kind === 'CMD-SHELL' && rest.length === 0)
      fail(`${path}.test`, 'CMD-SHELL requires a command line')
  },
}

function fromCompose(reader: ComposeReader): Healthcheck {
  reader.only(HEALTHCHECK)
  if (reader.get('disable')?.boolean() === true) return make(v1.Healthcheck, { test: ['NONE'] })
  const test = reader.get('test')
  const [kind, line = '', ...more] = test?.isList === true ? test.texts() : []
  if (kind === 'CMD-SHELL' && more.length > 0)
    test?.warn(
      `the shell runs only "${line}" and ignores the remaining items; use CMD, or write the command as a single string`,
    )
  return {
    test: test === undefined ? [] : test.isList ? test.oneOrMore() : ['CMD-SHELL', test.text()],
    intervalMs: reader.get('interval')?.durationMs() ?? 0,
    timeoutMs: reader.get('timeout')?.durationMs() ?? 0,
    startPeriodMs: reader.get('start_period')?.durationMs() ?? 0,
    startIntervalMs: reader.get('start_interval')?.durationMs() ?? 0,
    retries: reader.get('retries')?.integer(0, 2 ** 32 - 1) ?? 0,
  }
}

function fromDocker(fields: JsonFieldReader): Healthcheck {
  return {
    test: fields.texts('Test'),
    intervalMs: fields.milliseconds('Interval') ?? 0,
    timeoutMs: fields.milliseconds('Timeout') ?? 0,
    startPeriodMs: fields.milliseconds('StartPeriod') ?? 0,
    startIntervalMs: fields.milliseconds('StartInterval') ?? 0,
    retries: fields.count('Retries'),
  }
}

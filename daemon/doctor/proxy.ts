// Checks that the host can serve routes. Findings are never faults, because a node without a proxy
// still runs tasks.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CONFIG_FILE } from '../../agent/proxy/haproxy/types.ts'
import type { DaemonConfig } from '../options.ts'
import { findBinary, missingBinary, parseBuild } from '../proxy/binary.ts'
import { proxyDir } from '../proxy/process.ts'
import type { HostFinding, RunProgram } from './finding.ts'

const UPLOAD_ADVICE = 'can lose the response to an unfinished upload; 3.0 is recommended'

export async function checkProxy(
  program: string,
  run: RunProgram,
): Promise<readonly HostFinding[]> {
  const binary = await findBinary(program)
  const build = binary && parseBuild(binary.path, (await run([binary.path, '-vv'])).output)
  const defect = build ? build.defect : missingBinary(program)
  const advice = build && build.release[0] < 3 ? ` (${UPLOAD_ADVICE})` : ''
  if (!defect) return [{ part: 'proxy', verdict: 'ok', text: `HAProxy ${build?.version}${advice}` }]
  const text = `${defect.problem}, so this host cannot serve routes`
  return [{ part: 'proxy', verdict: 'note', text, next: defect.next }]
}

/** Returns the ports on which the node serves routes, such as `443/tcp`. */
export async function servedPorts({
  runDir,
}: Pick<DaemonConfig, 'runDir'>): Promise<readonly string[]> {
  const config = await readFile(join(proxyDir(runDir), CONFIG_FILE), 'utf8').catch(() => '')
  const binds = [...config.matchAll(/^\s*bind \S*:(\d+)(?:\s|$)/gm)]
  return [...new Set(binds.map(([, port]) => `${port}/tcp`))]
}

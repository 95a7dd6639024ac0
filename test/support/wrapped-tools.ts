import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'

/**
 * Replaces host tools with Bash scripts for the duration of a test. Within a script, the tool's
 * name refers to the real tool.
 */
export function wrapTools(t: Test, scripts: Readonly<Record<string, string>>): void {
  const directory = mkdtempSync(join(tmpdir(), 'skein-tools-'))
  const path = process.env['PATH']
  for (const [name, script] of Object.entries(scripts)) {
    const text = `#!/bin/bash\nPATH='${path}:/usr/sbin:/sbin'\n${script}\n`
    writeFileSync(join(directory, name), text, { mode: 0o755 })
  }
  process.env['PATH'] = `${directory}:${path}`
  t.teardown(() => {
    process.env['PATH'] = path
    rmSync(directory, { recursive: true })
  })
}

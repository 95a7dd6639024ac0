import { Command } from 'commander'
import { messageOf } from '../../../runtime/errors.ts'
import { standaloneProject } from '../../../services/compose/standalone/project.ts'
import { readExportedStack } from '../../../services/compose/write/stack-objects.ts'
import { referenceTo } from '../../../services/node/node.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { ProjectDirectory } from '../../stack/export/directory.ts'
import { exportReport } from '../../stack/export/report.ts'
import { prepareScript } from '../../stack/export/script.ts'
import { writeProjectFiles } from '../../stack/export/write.ts'

interface ExportFlags {
  readonly node?: string
  readonly images: boolean
  readonly dryRun?: boolean
}

/** `stack export` writes a project that Docker Compose runs. It changes nothing in the cluster. */
export function command(context: CommandContext): Command {
  return new Command('export')
    .description('Write a stack as a project that Docker Compose runs on one node, with its data')
    .argument('<stack>')
    .argument('[directory]', 'new or empty directory for the project (default: STACK-export)')
    .option('--node <node>', 'node that will run Compose (default: the one with most of the data)')
    .option('--no-images', 'do not download built images')
    .option('--dry-run', 'show where the data is and what changes, without writing files')
    .action(async (stack: string, given: string | undefined, flags: ExportFlags) => {
      const api = await context.connect()
      const [objects, { tasks }, { nodes }, chosen] = await Promise.all([
        readExportedStack(api.control, stack, true),
        api.control.listTasks({}),
        api.control.listNodes({}),
        flags.node === undefined ? undefined : api.control.getNode({ id: flags.node }),
      ])
      const project = standaloneProject({ ...objects, tasks, nodes }, chosen?.node?.id)
      if (flags.dryRun) {
        const supplied = [...project.files.supplied.values()]
        const missing = new Map(supplied.map(({ path, content }) => [path, content]))
        context.stdout.write(exportReport(project, nodes, missing))
        return
      }
      const path = given ?? `${stack}-export`
      const host = project.nodeId === '' ? 'any host' : referenceTo(project.nodeId, nodes)
      const next = `To switch, run "skein stack rm ${stack}", and then in this directory on ${host}: sh prepare.sh && docker compose up -d\n`
      let directory: ProjectDirectory | undefined
      try {
        directory = await ProjectDirectory.create(path)
        const missing = await writeProjectFiles(api, project, directory, flags.images)
        const report = exportReport(project, nodes, missing)
        await directory.addFile('prepare.sh', [prepareScript(project, directory.owners, missing)])
        await directory.addFile('README.txt', [`${report}\n${next}`])
        await directory.addFile('compose.yaml', [project.composeFile])
        await directory.finish()
        context.stdout.write(`${report}\nExported ${stack} to ${path}. ${next}`)
      } catch (cause) {
        await directory?.discard()
        if (cause instanceof Failure || context.interrupt.aborted) throw cause
        throw new Failure(`cannot export ${stack} to ${path}: ${messageOf(cause)}`, { cause })
      }
    })
}

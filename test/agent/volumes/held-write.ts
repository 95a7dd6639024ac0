import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'

/** The write's buffer is a page that the kernel cannot read until the userfaultfd is closed. */
const WRITER = `import ctypes, fcntl, mmap, os, platform, struct, sys, threading
faults = ctypes.CDLL(None).syscall({'x86_64': 323, 'aarch64': 282}[platform.machine()], 0)
fcntl.ioctl(faults, 0xc018aa3f, struct.pack('3Q', 0xaa, 0, 0))
page = mmap.mmap(-1, mmap.PAGESIZE, mmap.MAP_PRIVATE)
address = ctypes.addressof(ctypes.c_char.from_buffer(page))
fcntl.ioctl(faults, 0xc020aa00, struct.pack('4Q', address, mmap.PAGESIZE, 1, 0))
threading.Thread(target=os.write, args=(os.open(sys.argv[1], os.O_WRONLY), page)).start()
os.read(faults, 32); print(flush=True); sys.stdin.read(); os.close(faults)`

/**
 * Begins to overwrite the first page of a file with zeros. The write has set the file's timestamps
 * several clock ticks ago, but copies its data only when the result is disposed of.
 */
export async function holdWrite(path: string): Promise<AsyncDisposable> {
  const writer = spawn('python3', ['-c', WRITER, path], { stdio: ['pipe', 'pipe', 'inherit'] })
  const closed = once(writer, 'close')
  await once(writer.stdout, 'data', { signal: AbortSignal.timeout(60_000) })
  await setTimeout(200)
  return {
    async [Symbol.asyncDispose]() {
      writer.stdin.end()
      await closed
    },
  }
}

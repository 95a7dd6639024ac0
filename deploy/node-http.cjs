// Replaces node:http in the daemon's bundle. Importing it as an ES module evaluates all of its
// exports, and the lazy WebSocket client loads undici, which takes about 3 MiB.
module.exports = process.getBuiltinModule('node:http')

// Loading string-width takes 45 ms of CPU time, and few commands print text that needs it. This
// file is CommonJS, because only require() loads a module both on demand and synchronously.
module.exports = text => require('string-width').default(text)

// The entry for `import`. In Node it wraps the CommonJS build, and in a bundle both `import` and
// `require` get the ES modules. A program therefore never has two copies of a class.
export * from "./index.js";
export * as default from "./index.js";

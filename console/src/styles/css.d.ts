// The type checker must resolve every import, including the style sheets that esbuild bundles.
declare module "*.css" {}

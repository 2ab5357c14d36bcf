// oxlint-disable-next-line import/no-default-export
export default { output: "standalone", serverExternalPackages: ["balsa"] };

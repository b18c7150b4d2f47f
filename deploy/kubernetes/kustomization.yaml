# A cluster of three nodes. docs/kubernetes.md says how to use it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [nodes.yaml, services.yaml, init.yaml]
secretGenerator:
  # Make the file with: kvorum secret new kvorum.secret
  - name: kvorum
    files: [kvorum.secret]
images:
  # No registry has the image. Build it, push it to yours, and name it here.
  - name: kvorum
    newName: registry.example/kvorum
    newTag: "0.1.0"

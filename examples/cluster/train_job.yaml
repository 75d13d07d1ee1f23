# SPDX-License-Identifier: Apache-2.0
# Kubeflow Trainer 2: two nodes with two GPUs each. A TrainJob sets only the variables that torchrun reads, so torchrun
# starts the ranks. `runtimePatches` mounts the volumes, as in version 2.3 of the API.
apiVersion: trainer.kubeflow.org/v1alpha1
kind: TrainJob
metadata: {name: mergewise}
spec:
  runtimeRef: {name: torch-distributed}
  trainer:
    image: registry.example.com/mergewise
    numNodes: 2
    numProcPerNode: 2
    resourcesPerNode: {requests: {cpu: 4}, limits: {nvidia.com/gpu: 2}}
    command: [torchrun, --no-python, mergewise, run, cluster, --out, /bench/out]
  runtimePatches:
    - manager: example.com/mergewise
      trainingRuntimeSpec:
        template:
          spec:
            replicatedJobs:
              - name: node
                template:
                  spec:
                    template:
                      spec:
                        containers:
                          - name: node
                            volumeMounts: [{name: bench, mountPath: /bench}, {name: shm, mountPath: /dev/shm}]
                        volumes:
                          - {name: bench, persistentVolumeClaim: {claimName: bench}}
                          # NCCL needs more shared memory between the GPUs of a pod than the default 64 MiB.
                          - {name: shm, emptyDir: {medium: Memory}}

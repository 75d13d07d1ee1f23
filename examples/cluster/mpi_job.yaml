# SPDX-License-Identifier: Apache-2.0
# Kubeflow Training Operator 1: four workers with one GPU each. mpirun runs in a pod that is no rank, so the ranks use the
# volume for their rendezvous.
apiVersion: kubeflow.org/v1
kind: MPIJob
metadata: {name: mergewise}
spec:
  slotsPerWorker: 1
  runPolicy: {cleanPodPolicy: Running}
  mpiReplicaSpecs:
    Launcher:
      replicas: 1
      restartPolicy: Never
      template:
        spec:
          containers:
            - name: mpi
              image: registry.example.com/mergewise
              command: [mpirun, --allow-run-as-root, -n, "4", --bind-to, none, mergewise, run, cluster, --rendezvous, "file:meet"]
              workingDir: /bench
              volumeMounts: [{name: bench, mountPath: /bench}]
          volumes: [{name: bench, persistentVolumeClaim: {claimName: bench}}]
    Worker:
      replicas: 4
      template:
        spec:
          containers:
            - name: mpi
              image: registry.example.com/mergewise
              resources: {requests: {cpu: "2"}, limits: {nvidia.com/gpu: "1"}}
              workingDir: /bench
              volumeMounts: [{name: bench, mountPath: /bench}]
          volumes: [{name: bench, persistentVolumeClaim: {claimName: bench}}]

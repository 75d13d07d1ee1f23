# SPDX-License-Identifier: Apache-2.0
# Kubeflow Training Operator 1: four pods, each of which is one rank with one GPU.
apiVersion: kubeflow.org/v1
kind: PyTorchJob
metadata: {name: mergewise}
spec:
  runPolicy: {cleanPodPolicy: Running}
  pytorchReplicaSpecs:
    Master:
      replicas: 1
      restartPolicy: Never
      template: &pod
        spec:
          containers:
            - name: pytorch
              image: registry.example.com/mergewise
              # Pods may start minutes apart while their hosts fetch the image.
              command: [mergewise, run, cluster, --timeout, 10m]
              resources: {requests: {cpu: "2"}, limits: {nvidia.com/gpu: "1"}}
              workingDir: /bench
              volumeMounts: [{name: bench, mountPath: /bench}]
          volumes: [{name: bench, persistentVolumeClaim: {claimName: bench}}]
    Worker:
      replicas: 3
      restartPolicy: Never
      template: *pod

FROM python:3.15-slim
RUN pip install --no-cache-dir torch==2.16.0
COPY train.py /app/
